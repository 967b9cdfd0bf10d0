// For `node --import`: memory that is given back is overwritten in this process (docs/memory.md).
import { poisonFreedMemory } from "@vivarium/core/base";

poisonFreedMemory(true);
