import { Writer } from "@vivarium/core/jute";
import { TXN_HEADER_BYTES, TxnHeader, type Zxid } from "@vivarium/core/protocol";

/** A log entry with a real header, followed by ASCII text in place of a body. */
export function testEntry(zxid: Zxid, text = ""): Uint8Array {
  const writer = new Writer(TXN_HEADER_BYTES + text.length);
  TxnHeader.write(writer, { clientId: 0n, cxid: 0, zxid, time: 0, type: 0 });
  for (const char of text) writer.byte(char.charCodeAt(0));
  return writer.written();
}

export function textOfEntry(entry: Uint8Array): string {
  return String.fromCharCode(...entry.subarray(TXN_HEADER_BYTES));
}
