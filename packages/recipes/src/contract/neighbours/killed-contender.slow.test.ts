import { ENTRIES } from "../entries/index.ts";
import { defineKillTests } from "./killed-contender.ts";

for (const entry of ENTRIES) defineKillTests(entry);
