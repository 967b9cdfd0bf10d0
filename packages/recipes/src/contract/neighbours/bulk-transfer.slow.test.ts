import { defineTests } from "../checks/index.ts";
import { ENTRIES } from "../entries/index.ts";
import { bulkChecks } from "./bulk-transfer.ts";

for (const entry of ENTRIES) defineTests(entry, bulkChecks(entry));
