/** The browser entry point of the console. */
import { h, render } from "preact";
import { App } from "./app.tsx";
import { dropRepeatedClick } from "./components/stray-clicks.ts";
import { pollSignInStatus } from "./gateway/sign-in.ts";
import { handleShortcut } from "./shortcuts.tsx";
import { tree } from "./tree/node-tree.ts";

// Remove the loading message of index.html.
document.body.replaceChildren();
render(h(App, null), document.body);
addEventListener("keydown", handleShortcut);
addEventListener("click", dropRepeatedClick, { capture: true });
pollSignInStatus(() => tree.restart());
