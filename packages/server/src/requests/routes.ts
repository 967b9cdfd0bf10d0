/** What happens to requests of each type. */
import { OpCode } from "@vivarium/protocol";

export type Route = "read" | "write" | "auth" | "sasl" | "unimplemented";

const routes = new Map<number, Route>();
for (const type of [
  OpCode.exists,
  OpCode.getData,
  OpCode.getACL,
  OpCode.getChildren,
  OpCode.getChildren2,
  OpCode.sync,
  OpCode.ping,
  OpCode.multiRead,
  OpCode.setWatches,
  OpCode.setWatches2,
  OpCode.addWatch,
  OpCode.checkWatches,
  OpCode.removeWatches,
  OpCode.getEphemerals,
  OpCode.getAllChildrenNumber,
  OpCode.whoAmI,
]) {
  routes.set(type, "read");
}
for (const type of [
  OpCode.create,
  OpCode.create2,
  OpCode.createContainer,
  OpCode.createTTL,
  OpCode.delete,
  OpCode.setData,
  OpCode.setACL,
  OpCode.multi,
  OpCode.reconfig,
  OpCode.closeSession,
]) {
  routes.set(type, "write");
}
routes.set(OpCode.auth, "auth");
routes.set(OpCode.sasl, "sasl");

export function routeOf(type: number): Route {
  return routes.get(type) ?? "unimplemented";
}

/** Whether one such request can be milliseconds of work without being large or getting a large answer. */
export function mayTakeLong(type: number): boolean {
  return type === OpCode.multiRead || type === OpCode.getEphemerals || type === OpCode.closeSession;
}

export function sendsEvents(type: number): boolean {
  return type === OpCode.setWatches || type === OpCode.setWatches2;
}

/** Whether requests of this type become transactions. */
export function isWrite(type: number): boolean {
  return routes.get(type) === "write";
}
