import { Zap } from "lucide-preact";
import { formatSize } from "../components/format.ts";
import type { Stat } from "../gateway/nodes.ts";

/** The badge of a tree row: an icon for an ephemeral znode, and the number of children or the data size. */
export function NodeBadge({ stat, numChildren }: { stat: Stat; numChildren: number }) {
  const { dataLength, ephemeralOwner } = stat;
  return (
    <span class="badge">
      {ephemeralOwner !== "0x0" && (
        <span title={`Ephemeral owner: ${ephemeralOwner}`}>
          <Zap size={12} aria-label="ephemeral" />
        </span>
      )}
      {numChildren > 0 ? numChildren.toLocaleString("en") : dataLength > 0 ? formatSize(dataLength) : ""}
    </span>
  );
}
