/** The Apache ZooKeeper version that this server is compatible with. Monitoring tools parse it from `srvr`. */
const PROTOCOL_VERSION = "3.10.0";
/** Vivarium's version, as in package.json. */
export const VIVARIUM_VERSION = "2.0.0";
const RELEASED = "2027-01-10 00:00 UTC";

export const FULL_VERSION = `${PROTOCOL_VERSION}-vivarium-${VIVARIUM_VERSION}, built on ${RELEASED}`;
