// For `node --import`: overwrites freed buffers, so that use-after-free bugs fail the tests. See docs/internals/memory.md.
import { poisonFreedMemory } from "@vivarium/core/base";

poisonFreedMemory(true);
