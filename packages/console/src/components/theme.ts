/** The light or dark theme. It follows the system preference until the user chooses one. */
import { signal } from "@preact/signals";

const KEY = "vivarium.theme";
const savedTheme = localStorage.getItem(KEY);

export const isDark = signal(
  savedTheme === null ? matchMedia("(prefers-color-scheme: dark)").matches : savedTheme === "dark",
);
apply();

export function switchTheme(): void {
  isDark.value = !isDark.value;
  localStorage.setItem(KEY, isDark.value ? "dark" : "light");
  apply();
}

function apply(): void {
  document.documentElement.style.colorScheme = isDark.value ? "dark" : "light";
}
