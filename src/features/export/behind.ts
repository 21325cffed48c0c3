// SPDX-License-Identifier: Apache-2.0
/** Whether a server has what its cluster has. To apply the export of one that lacks a revision would take that revision back. */
import { join } from "node:path";
import { attempts } from "../../base/system/attempts.ts";
import { askCluster } from "../../cluster/client.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { readNode } from "../../state/config/salvage.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";

/** For a change that is on its way. Milliseconds. */
const WAIT_MS = 5000;

/** Why the server of this configuration may be behind; "" if it is not, or has no cluster. */
export async function whyBehind(config: string): Promise<string> {
  const node = readNode(config);
  if (typeof node === "string" || !node.cluster) return "";
  const socket = join(node.stateFolder, CONTROL_SOCKET_NAME);
  // A busy cluster is always a little ahead, so the first answer sets the goal.
  let first: ClusterDocument | undefined;
  let lack = "";
  for await (const _ of attempts({ ms: WAIT_MS })) {
    const reply = await askCluster(socket, { kind: "fleet" }, WAIT_MS);
    if (reply.kind !== "answer") return reply.detail;
    const now = reply.value as ClusterDocument;
    first ??= now;
    lack = now.trouble || lackOf(now, first);
    if (now.trouble !== "" || lack === "") break;
  }
  return lack;
}

function lackOf({ name, members, following }: ClusterDocument, goal: ClusterDocument): string {
  const own = members.find((one) => one.name === name);
  const revision = Math.max(goal.revision, ...goal.members.map((one) => one.revision ?? 0));
  if ((own?.revision ?? following?.inForce ?? 0) < revision)
    return `${name} does not serve revision ${revision}`;
  const isAhead = goal.members.some(
    ({ store }) => (store?.version ?? 0) > (own?.store?.version ?? 0),
  );
  return isAhead ? `${name} lacks changes that were made by API or UPDATE` : "";
}
