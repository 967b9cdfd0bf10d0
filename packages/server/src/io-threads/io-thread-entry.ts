/**
 * The module that an I/O thread runs. scripts/bundle.mjs keeps it beside the bundled code, and scripts/single-file.mjs
 * replaces this constant.
 */
export const IO_THREAD_ENTRY = new URL("./io-thread-main.js", import.meta.url);
