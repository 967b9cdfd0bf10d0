/** The browser entry point of the console. */
import { h, render } from "preact";
import { App } from "./app.tsx";
import { followVisitor } from "./gateway/visitor.ts";
import { pressShortcut } from "./keys.tsx";
import { tree } from "./tree/node-tree.ts";

render(h(App, null), document.body);
addEventListener("keydown", pressShortcut);
followVisitor(() => tree.restart());
