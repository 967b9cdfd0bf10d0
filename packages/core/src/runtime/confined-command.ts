/** The number of exceptions that read-only commands have thrown in this process. Each one is a bug, and fails the tests. */
export const commandExceptions = { count: 0 };

/** The log message for an exception in a read-only four-letter word, admin command or monitoring endpoint. */
export const COMMAND_EXCEPTION_MESSAGE = "a command failed because of an internal error; please report it";
