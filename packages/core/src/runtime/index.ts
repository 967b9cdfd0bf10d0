/**
 * The I/O interfaces Clock, Random, Network and Disk, with their Node.js and in-memory implementations, plus logging
 * and the HTTP listener.
 */

export {
  escapeControls,
  escapeControlsInLines,
  type MemoryAccount,
  type MemoryAccounts,
  redactUrl,
  redactUrlsIn,
} from "../base/index.ts";
export { yieldToEventLoop } from "./accept-priority.ts";
export { cgroupAvailableBytes, cgroupMemoryBytes, readKernelFile } from "./cgroup.ts";
export type { Clock, Timer, TimerOptions } from "./clock.ts";
export { COMMAND_EXCEPTION_MESSAGE, commandExceptions } from "./confined-command.ts";
export {
  continueHandshake,
  continueHandshakeAfter,
  HANDSHAKE_EXCEPTION_MESSAGE,
  handshakeExceptions,
  reportHandshakeException,
  runConfinedHandshake,
} from "./confined-handshake.ts";
export { ConnectionWrapper } from "./connection-wrapper.ts";
export { type CpuTimes, cpuLimitCores, readCpuTimes, threadBusyMs } from "./cpu-gauge.ts";
export { currentUser, homeDirectory, workingDirectory } from "./current-user.ts";
export {
  type CreateOptions,
  DirectoryLockedError,
  type Disk,
  type DiskFile,
  type DiskLock,
  type FileInfo,
  isDiskFull,
  OpenMode,
} from "./disk.ts";
export { type EvictionPolicy, FairPool, IDLE_CONNECTION_MS } from "./fair-pool.ts";
export { maxOpenFiles } from "./file-descriptors.ts";
export { FileMode, replaceFile } from "./file-modes.ts";
export { FilePoller, filesVersion } from "./file-poller.ts";
export { freeMemory } from "./free-memory.ts";
export { type Handshake, type Handshakes, handOver, plainHandshake, plainHandshakes } from "./handshake.ts";
export {
  DEFAULT_HANDSHAKE_LIMITS,
  type HandshakeLimits,
  type HandshakeMetrics,
  HandshakeStage,
  type HandshakeStageOptions,
} from "./handshake-stage.ts";
export { clientKeyOf } from "./http-client-key.ts";
export { isSameOrigin } from "./http-csrf-protection.ts";
export { type HttpListener, type HttpListenOptions, hasUnknownHost, listenForHttp } from "./http-listener.ts";
export { type CallerOrigin, InProcessNetwork } from "./in-process-network.ts";
export { InputQueue, type Rest } from "./input-queue.ts";
export { type IoThreadContext, type IoThreadServices, runIoThread } from "./io-threads/run-io-thread.ts";
export { threadHandshake } from "./io-threads/thread-handshake.ts";
export { ThreadedNetwork, type ThreadedNetworkOptions } from "./io-threads/threaded-network.ts";
export { type JavaScriptRuntime, javaScriptRuntime } from "./javascript-runtime.ts";
export { KillableClock } from "./killable-clock.ts";
export * from "./log/index.ts";
export { type DiskOperation, MemoryDisk, type MemoryDiskOptions } from "./memory-disk.ts";
export { MemoryNetwork, type MemoryNetworkOptions } from "./memory-network.ts";
export { NameLookup, nameLookup, sharedLookup } from "./name-lookup.ts";
export {
  type Connection,
  type ConnectOptions,
  type HandshakeState,
  isWildcardAddress,
  type Listener,
  type ListenOptions,
  type Network,
  type PeerCertificate,
  poisonBorrowedChunk,
  type Security,
  type StartTls,
  startTls,
} from "./network.ts";
export { NewestFirstQueue } from "./newest-first-queue.ts";
export { NodeClock } from "./node-clock.ts";
export { holderOf, LOCK_FILE } from "./node-directory-lock.ts";
export { NodeDisk } from "./node-disk.ts";
export { setNodeInternalsEnabled } from "./node-internals.ts";
export { canSharePort, NodeNetwork, NodeTlsNetwork, type TlsOptions } from "./node-network.ts";
export { NodeRandom } from "./node-random.ts";
export { renameWithRetry } from "./node-rename.ts";
export { obstacleToReplacing, type ReplacementChecks } from "./obstacle-to-replacing.ts";
export { type InputReader, PacedInput } from "./paced-input.ts";
export { connectSocket } from "./race-addresses.ts";
export type { Random } from "./random.ts";
export { SeededRandom } from "./seeded-random.ts";
export { nextTurn } from "./system-timers.ts";
export { TurnClock } from "./turn-clock.ts";
export { VirtualClock } from "./virtual-clock.ts";
