import type { Reader } from "@vivarium/core/jute";
import type { Stat } from "@vivarium/core/protocol";
import { withJson } from "./to-json.ts";

/** Reads a Stat field by field. The generic record codec is too slow for this hot path. */
export function readStat(reader: Reader): Stat {
  const czxid = reader.number();
  const mzxid = reader.number();
  const ctime = reader.number();
  const mtime = reader.number();
  const version = reader.int();
  const cversion = reader.int();
  const aversion = reader.int();
  const ephemeralOwner = readOwner(reader);
  const dataLength = reader.int();
  const numChildren = reader.int();
  const pzxid = reader.number();
  return withJson({
    czxid,
    mzxid,
    ctime,
    mtime,
    version,
    cversion,
    aversion,
    ephemeralOwner,
    dataLength,
    numChildren,
    pzxid,
  });
}

/** Reads ephemeralOwner without creating a bigint in the common case of zero. */
function readOwner(reader: Reader): bigint {
  const at = reader.skip(8);
  const { view } = reader;
  return view.getInt32(at) === 0 && view.getInt32(at + 4) === 0 ? 0n : view.getBigInt64(at);
}
