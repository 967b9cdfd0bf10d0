/** The part of the FUSE protocol that a loop device needs from its backing file. See fuse(4) and linux/fuse.h. */
import { writevSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { constants } from "node:os";

const Opcode = { forget: 2, getAttributes: 3, open: 14, read: 15, write: 16, fsync: 20, init: 26, interrupt: 36 };
const IN_HEADER_BYTES = 40;
const OUT_HEADER_BYTES = 16;
const WRITE_IN_BYTES = 40;
const MAX_WRITE_BYTES = 128 * 1024;
const FOPEN_DIRECT_IO = 1;

export interface FuseFile {
  readonly sizeBytes: number;
  read(offset: number, sizeBytes: number): Buffer;
  write(offset: number, data: Buffer): void;
  /** A loop device turns each cache flush into this call. Other requests wait until it resolves. */
  fsync(): Promise<void>;
}

/** Serves a mount whose root is `file`, until it is unmounted and no longer in use. */
export async function serveFuseFile(connection: FileHandle, file: FuseFile): Promise<void> {
  const request = Buffer.alloc(2 * MAX_WRITE_BYTES);
  for (;;) {
    try {
      const { bytesRead } = await connection.read(request, 0, request.length);
      const opcode = request.readUInt32LE(4);
      if (opcode === Opcode.forget || opcode === Opcode.interrupt) continue;
      const body = await respond(file, opcode, request.subarray(IN_HEADER_BYTES, bytesRead));
      const header = Buffer.alloc(OUT_HEADER_BYTES);
      header.writeUInt32LE(OUT_HEADER_BYTES + (body?.length ?? 0), 0);
      header.writeInt32LE(body === null ? -constants.errno.ENOSYS : 0, 4);
      request.copy(header, 8, 8, 16); // The request's ID
      writevSync(connection.fd, body === null ? [header] : [header, body]);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENODEV" || code === "ECONNABORTED") return connection.close();
      // ENOENT means that the kernel has abandoned the request.
      if (code !== "ENOENT") throw error;
    }
  }
}

/** Returns the body of the response, or null if the operation is not supported. */
async function respond(file: FuseFile, opcode: number, body: Buffer): Promise<Buffer | null> {
  switch (opcode) {
    case Opcode.init: // fuse_init_out: major, minor, max_write
      return struct(24, { 0: 7, 4: 22, 20: MAX_WRITE_BYTES });
    case Opcode.getAttributes: // fuse_attr_out: inode, size, mode, link count
      return struct(104, { 16: 1, 24: file.sizeBytes, 76: 0o100600, 80: 1 });
    case Opcode.open: // fuse_open_out: open_flags
      return struct(16, { 8: FOPEN_DIRECT_IO });
    case Opcode.read:
      return file.read(Number(body.readBigUInt64LE(8)), body.readUInt32LE(16));
    case Opcode.write: // fuse_write_out: size
      file.write(Number(body.readBigUInt64LE(8)), body.subarray(WRITE_IN_BYTES));
      return struct(8, { 0: body.length - WRITE_IN_BYTES });
    case Opcode.fsync:
      await file.fsync();
      return Buffer.alloc(0);
    default:
      return null;
  }
}

/** Encodes a C struct from 32-bit values by offset. All other bytes are zero. */
function struct(sizeBytes: number, fields: Record<number, number>): Buffer {
  const bytes = Buffer.alloc(sizeBytes);
  for (const [offset, value] of Object.entries(fields)) bytes.writeUInt32LE(value, Number(offset));
  return bytes;
}
