/** Returns the message of a system call's error, with advice where that of Node.js does not name the cause. */
export function systemErrorMessage({ syscall, code, message }: NodeJS.ErrnoException): string {
  if (syscall !== "uv_cwd" || code !== "ENOENT") return message;
  return "the working directory has been deleted. Change to another directory, or use absolute paths.";
}
