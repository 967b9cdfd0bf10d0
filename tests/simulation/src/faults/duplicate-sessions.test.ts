import { testScenarios } from "../testing/try-scenarios.ts";

await testScenarios(import.meta.url);
