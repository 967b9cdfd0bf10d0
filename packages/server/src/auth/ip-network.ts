const IPV6_GROUPS = 8;
const GROUP_BITS = 16;
const MAX_DECIMAL_DIGITS = 9;
const MAX_HEX_DIGITS = 4;
const INVALID = -1;

/**
 * An IP address or network, in one of the notations that Apache accepts in an ACL. One request can check a million ACL
 * entries, so an instance is reused, and parsing allocates nothing. A general-purpose library takes fifty times as long.
 */
export class IpNetwork {
  /** The address in 16-bit groups. */
  readonly #groups = new Uint16Array(IPV6_GROUPS);
  /** 2 for IPv4, 8 for IPv6, and 0 after invalid text. */
  #groupCount = 0;
  #prefixBits = 0;
  #text = "";
  #at = 0;

  /** Parses an address with an optional prefix length, such as "10.0.0.0/8". Returns whether it is valid. */
  parse(text: string): boolean {
    this.#readAddress(text);
    const maxBits = GROUP_BITS * this.#groupCount;
    this.#prefixBits = this.#skip("/") ? this.#readNumber(10, MAX_DECIMAL_DIGITS) : maxBits;
    return this.#finish(this.#prefixBits !== INVALID && this.#prefixBits <= maxBits);
  }

  /** Like {@link parse}, but allows no prefix length. */
  parseAddress(text: string): boolean {
    this.#readAddress(text);
    return this.#finish(true);
  }

  /** Whether this valid network contains an address. No network contains an address of the other IP version. */
  contains(address: IpNetwork): boolean {
    if (address.#groupCount !== this.#groupCount) return false;
    for (let i = 0, bits = this.#prefixBits; bits > 0; i++, bits -= GROUP_BITS) {
      const difference = (this.#groups[i] as number) ^ (address.#groups[i] as number);
      if (difference >>> Math.max(0, GROUP_BITS - bits) !== 0) return false;
    }
    return true;
  }

  /** Formats all eight groups, without "::". */
  formatIpv6(): string {
    return Array.from(this.#groups, (group) => group.toString(16)).join(":");
  }

  #readAddress(text: string): void {
    this.#text = text;
    if (this.#readIpv4()) this.#groupCount = 2;
    else this.#groupCount = this.#readIpv6() ? IPV6_GROUPS : 0;
  }

  #finish(isValid: boolean): boolean {
    if (!isValid || this.#at < this.#text.length) this.#groupCount = 0;
    this.#text = "";
    return this.#groupCount > 0;
  }

  /** Four decimal parts. As in Apache, a leading zero does not mean octal. */
  #readIpv4(): boolean {
    this.#at = 0;
    let address = 0;
    for (let part = 0; part < 4; part++) {
      const octet = part === 0 || this.#skip(".") ? this.#readNumber(10, MAX_DECIMAL_DIGITS) : INVALID;
      if (octet === INVALID || octet > 255) return false;
      address = (address << 8) | octet;
    }
    this.#groups[0] = address >>> GROUP_BITS;
    this.#groups[1] = address;
    return true;
  }

  /** Eight groups, or fewer with one "::". There is no zone and no embedded IPv4 address. */
  #readIpv6(): boolean {
    this.#at = 0;
    const before = this.#readGroups(0);
    if (!this.#skip(":")) return before === IPV6_GROUPS;
    if (!this.#skip(":")) return false;
    const count = this.#readGroups(before);
    // Move the groups after "::" to the end. It must stand for at least one group.
    const zeros = IPV6_GROUPS - count;
    const groups = this.#groups;
    for (let i = IPV6_GROUPS - 1; i >= before; i--) groups[i] = i - zeros >= before ? (groups[i - zeros] as number) : 0;
    return zeros > 0;
  }

  /** Stores groups from index `first` on, and returns the index after them. It stops before a colon that no group follows. */
  #readGroups(first: number): number {
    for (let index = first; index < IPV6_GROUPS; index++) {
      const start = this.#at;
      const group = index === first || this.#skip(":") ? this.#readNumber(16, MAX_HEX_DIGITS) : INVALID;
      if (group === INVALID) {
        this.#at = start;
        return index;
      }
      this.#groups[index] = group;
    }
    return IPV6_GROUPS;
  }

  #skip(character: string): boolean {
    if (this.#at === this.#text.length || this.#text[this.#at] !== character) return false;
    this.#at++;
    return true;
  }

  /** Reads from one to `maxDigits` digits. Returns INVALID if there is none. */
  #readNumber(radix: number, maxDigits: number): number {
    const start = this.#at;
    const end = Math.min(start + maxDigits, this.#text.length);
    let value = 0;
    for (; this.#at < end; this.#at++) {
      const digit = digitOf(this.#text.charCodeAt(this.#at));
      if (digit >= radix) break;
      value = value * radix + digit;
    }
    return this.#at === start ? INVALID : value;
  }
}

/** The value of a hexadecimal digit, or 16 for any other character. */
function digitOf(code: number): number {
  if (code >= 0x30 && code <= 0x39) return code - 0x30;
  const lowercase = code | 0x20;
  return lowercase >= 0x61 && lowercase <= 0x66 ? lowercase - 0x61 + 10 : 16;
}
