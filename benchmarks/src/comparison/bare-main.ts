/** Entry point of the bare server. Usage: `node bare-main.js PORT FILE VALUE_BYTES`. */
import { NodeDisk, NodeNetwork } from "@vivarium/core/runtime";
import { BareServer } from "./bare-server.ts";

const [port = "0", file = "bare.log", valueBytes = "1024"] = process.argv.slice(2);
const environment = { network: new NodeNetwork(), disk: new NodeDisk() };
const server = await BareServer.start({ ...environment, file, port: Number(port), valueBytes: Number(valueBytes) });
process.on("SIGTERM", () => void server.stop().then(() => process.exit(0)));
