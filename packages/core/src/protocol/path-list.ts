import { internalSizes } from "../base/index.ts";
import { type Codec, ProtocolError, Reader } from "../jute/index.ts";

/** The paths in a closeSession transaction. There can be millions, so iterate over them instead of copying them. */
export interface PathList extends Iterable<string> {
  readonly length: number;
}

/**
 * A vector of strings. A short one is read as an array. A long one is only validated, and remains a zero-copy view of the
 * reader's memory that decodes each path when it is needed.
 */
export const pathList: Codec<PathList> = {
  write(writer, paths) {
    writer.int(paths.length);
    for (const path of paths) writer.ustring(path);
  },
  read(reader) {
    const length = reader.count();
    if (length > internalSizes.decodedPathCount) return readEncoded(reader, length);
    const paths: string[] = [];
    while (paths.length < length) paths.push(reader.ustring());
    return paths;
  },
};

function readEncoded(reader: Reader, length: number): PathList {
  const { bytes, offset } = reader;
  for (let index = 0; index < length; index++) {
    const size = reader.size();
    if (size === -1) throw new ProtocolError(`a null path before offset ${reader.offset}`);
    reader.skip(size);
  }
  const end = reader.offset;
  return { length, [Symbol.iterator]: () => new PathIterator(new Reader(bytes, offset, end)) };
}

/** Decodes consecutive paths. Unlike a generator, it is inlined into the caller's loop. */
class PathIterator implements Iterator<string> {
  readonly #reader: Reader;

  constructor(reader: Reader) {
    this.#reader = reader;
  }

  next(): IteratorResult<string> {
    if (this.#reader.remaining === 0) return { done: true, value: undefined };
    return { done: false, value: this.#reader.ustring() };
  }
}
