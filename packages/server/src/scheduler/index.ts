/** Shares the time of an event-loop turn between newly arrived work and the kinds of deferred work. */

export { Scheduler, type Task } from "./scheduler.ts";
