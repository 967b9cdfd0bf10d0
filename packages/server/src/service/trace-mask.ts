/** Apache ZooKeeper's trace mask. It is stored so that clients can read back what they set, but has no effect. */
export const trace: { mask: bigint } = { mask: 0x132n };
