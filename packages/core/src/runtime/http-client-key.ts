/**
 * Returns the key that per-client limits use for an address. An IPv4 address is used as is, even if it is given in
 * IPv4-mapped IPv6 form. An IPv6 address counts as its /64 network, because one host can choose the last 64 bits
 * freely. The key is itself an address, which has the same key.
 */
export function clientKeyOf(address: string): string {
  const plain = address.replace(/%.*/s, "").replace(/^::ffff:(?=\d+\.)/i, "");
  if (!plain.includes(":")) return plain;
  const [before = [], after = []] = plain.split("::").map((half) => half.match(/[^:]+/g) ?? []);
  const zeros = new Array<string>(Math.max(0, 8 - before.length - after.length)).fill("0");
  const network = [...before, ...zeros, ...after].slice(0, 4);
  return `${network.map((group) => Number.parseInt(group, 16).toString(16)).join(":")}::`;
}
