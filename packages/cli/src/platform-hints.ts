/** Returns the operating system's own commands, for advice in error messages. */
export function platformHints(platform = process.platform): { listListeners: string; forceKill: string } {
  if (platform === "win32") return { listListeners: "netstat -ano", forceKill: "taskkill /F" };
  return { listListeners: platform === "linux" ? "ss -ltnp" : "lsof -nP -iTCP -sTCP:LISTEN", forceKill: "kill -9" };
}
