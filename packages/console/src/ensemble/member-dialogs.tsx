/**
 * Dialogs for dynamic reconfiguration. Each request carries the displayed config version, so it fails after a
 * concurrent change.
 */
import { useState } from "preact/hooks";
import { Dialog } from "../components/dialog.tsx";
import { notify } from "../components/notices.tsx";
import { request } from "../gateway/request.ts";

interface MemberProps {
  readonly id: number;
  readonly version: number;
}

async function reconfigure(json: object, successMessage: string): Promise<void> {
  await request("POST", "/v1/ensemble/members", { json });
  notify(successMessage);
}

export function JoinDialog({ version }: Pick<MemberProps, "version">) {
  const [line, setLine] = useState("");
  const submit = () => reconfigure({ version, joining: [line.trim()] }, "The server was added.");
  return (
    <Dialog title="Add a server" action="Add" isReady={line !== ""} onSubmit={submit}>
      <label class="field">
        Server specification
        <input
          class="mono"
          placeholder="server.4=host:2888:3888;2181"
          value={line}
          onInput={({ currentTarget }) => setLine(currentTarget.value)}
        />
      </label>
      <p class="muted">
        Start the server first, with a configuration that lists it and the current members. An existing ID updates that
        member.
      </p>
    </Dialog>
  );
}

export function LeaveDialog({ id, version }: MemberProps) {
  const submit = () => reconfigure({ version, leaving: [id] }, `Server ${id} was removed.`);
  return (
    <Dialog title={`Remove server ${id}?`} action="Remove" isDangerous onSubmit={submit}>
      <p>The ensemble will need a majority of the remaining voters to be running. Stop the server after removing it.</p>
    </Dialog>
  );
}

export function TransferLeadershipDialog({ id, version }: MemberProps) {
  const submit = () => reconfigure({ version, leader: id }, `Transferring leadership to server ${id}.`);
  return (
    <Dialog title={`Make server ${id} the leader?`} action="Transfer leadership" onSubmit={submit}>
      <p>Clients keep their sessions. Requests pause briefly.</p>
    </Dialog>
  );
}
