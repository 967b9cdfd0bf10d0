import type { EventType, Zxid } from "@vivarium/core/protocol";

/** Receives every change that can trigger a watch, in the order of application, whether or not a watch exists. */
export interface ChangeRecorder {
  /**
   * Called when a node was created, deleted or set. Both ACLs are still in the tree's table during the call.
   *
   * @param aclId the node's ACL, or its last ACL if it was deleted
   * @param parentAclId the parent's ACL. Unused for NodeDataChanged, which has no event for the parent
   */
  changed(type: EventType, path: string, zxid: Zxid, aclId: number, parentAclId: number): void;
  /** Called when the events up to and including `zxid` can no longer be replayed correctly. */
  forgetThrough(zxid: Zxid): void;
}
