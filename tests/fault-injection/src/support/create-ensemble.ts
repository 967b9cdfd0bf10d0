import { ProcessEnsemble } from "@vivarium/test-support/processes";

const IDS = [1, 2, 3];
const SETTINGS = ["tickTime=2000", "initLimit=10", "syncLimit=5", "4lw.commands.whitelist=*", "maxClientCnxns=0"];

/** Configures three voters under `directory`, without starting them. Their client ports listen on all addresses. */
export async function createEnsemble(directory: string): Promise<ProcessEnsemble> {
  const ensemble = await ProcessEnsemble.create(directory, IDS, SETTINGS);
  const serverLines = ensemble.members.map(
    ({ id, portSets: [{ quorum, election }] }) => `server.${id}=127.0.0.1:${quorum}:${election}`,
  );
  for (const { id, port } of ensemble.members) ensemble.writeConfig(id, [`clientPort=${port}`, ...serverLines]);
  return ensemble;
}
