import { access, constants, realpath, stat, writeFile } from "node:fs/promises";
import { FileMode, replaceFile } from "@vivarium/core/runtime";

/** The errors for a file that can be written but not replaced, such as a bind mount or one in a read-only directory. */
const NOT_REPLACEABLE = new Set(["EACCES", "EPERM", "EBUSY", "EROFS"]);

/** Writes a file that the user named. If that fails, for example on a full disk, an existing file keeps its content. */
export async function saveFile(file: string, content: string | Uint8Array): Promise<void> {
  const existing = await stat(file).catch(() => undefined);
  const isDescriptor = /^\/(dev\/(std|fd\/)|proc\/)/.test(file);
  if (existing?.isFile() === true && !isDescriptor) {
    await access(file, constants.W_OK);
    try {
      return await replaceFile(await realpath(file), content);
    } catch (error) {
      if (!NOT_REPLACEABLE.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
  }
  await writeFile(file, content, { mode: FileMode.file });
}
