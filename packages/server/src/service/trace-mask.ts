/** Apache ZooKeeper's mask of what is traced: kept, so that who sets it can read it. Nothing here is traced by it. */
export const trace: { mask: bigint } = { mask: 0x132n };
