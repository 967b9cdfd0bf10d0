/**
 * The last, minimum and maximum proposal size of a term in bytes, as reported by srvr and mntr. @see Apache's
 * BufferStats
 */
export class ProposalSizes {
  /** Each size is -1 until the first proposal. */
  last = -1;
  min = -1;
  max = -1;

  add(bytes: number): void {
    this.last = bytes;
    if (this.min === -1 || bytes < this.min) this.min = bytes;
    if (bytes > this.max) this.max = bytes;
  }

  toString(): string {
    return `${this.last}/${this.min}/${this.max}`;
  }
}
