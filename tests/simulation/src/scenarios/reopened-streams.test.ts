import { testScenarios } from "../testing/test-scenarios.ts";

await testScenarios(import.meta.url);
