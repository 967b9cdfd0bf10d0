/**
 * The settings that earlier versions of Vivarium had, each with what applies instead. Such a name causes a warning and
 * is ignored, whatever its value, so that an upgrade does not stop a server from starting.
 */
export const removedSettings: ReadonlyMap<string, string> = new Map([
  [
    "spareFileDescriptors",
    "Client connections leave 64 file descriptors free. To admit more clients, raise ulimit -n.",
  ],
  ["globalOutstandingBytes", "Large writes in flight may take 16 MiB, and at most an eighth of bufferMemoryLimit."],
  ["watchMemoryLimit", "Watches may take 40% of the Node.js heap (--max-old-space-size), within bufferMemoryLimit."],
  ["treeHeapLimit", "Distinct ACLs and quotas may take 25% of the Node.js heap (--max-old-space-size)."],
  ["writeResolutionMaxOutcomes", "A client can recover up to 10,000 lost replies after a connection loss."],
  ["childrenPageMaxBytes", "A page of children ends at 128 KiB. A client can ask for smaller pages."],
  ["connectAttemptIntervalMs", "Attempts to connect to a server's host name start every 250 ms."],
  ["failureDetector.leader", "To replace a hung leader before syncLimit, set fastFailover=true on every server."],
  ["failureDetector.learners", "To drop a hung follower before syncLimit, set fastFailover=true on every server."],
  ["admin.maxConnectionsPerClient", "One client may have 128 of the connections that admin.maxConnections allows."],
  [
    "gateway.maxConnectionsPerClient",
    "A remote client may have 1,000 connections, or a tenth of gateway.maxConnections if that is more.",
  ],
  ["gateway.maxStreams", "The limit is 8,000 event streams, or 80% of gateway.maxConnections if that is more."],
  ["gateway.maxBufferedBytes", "Large requests and responses may take 128 MiB, within bufferMemoryLimit."],
  ["gateway.maxJournalBytes", "Recent events may take 32 MiB, and at most an eighth of bufferMemoryLimit."],
  ["gateway.maxWalks", "Eight recursive listings, recursive deletes or reports run at a time."],
  ["gateway.jsonp", "JSONP is no longer supported. Allow browsers with gateway.allowedOrigins (CORS)."],
]);
