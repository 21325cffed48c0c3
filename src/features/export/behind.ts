// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether the server that is being exported has the latest revision and the latest changes
 * of its cluster. Applying the export of a server that lacks a revision would undo that revision.
 */
import { join } from "node:path";
import { attempts } from "../../base/system/attempts.ts";
import { askCluster } from "../../cluster/client.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { readNode } from "../../state/config/salvage.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";

/** How long to wait for a change that is on its way. Milliseconds. */
const WAIT_MS = 5000;

/**
 * Returns why the server of this configuration may be behind, or "" if it is up to date or has no
 * cluster.
 */
export async function whyBehind(config: string): Promise<string> {
  const node = readNode(config);
  if (typeof node === "string" || !node.cluster) return "";

  const socket = join(node.stateFolder, CONTROL_SOCKET_NAME);
  // A busy cluster is always a little ahead, so the server only has to reach the state of the first
  // answer.
  let goal: ClusterDocument | undefined;
  let reason = "";
  for await (const _ of attempts({ ms: WAIT_MS })) {
    const reply = await askCluster(socket, { kind: "fleet" }, WAIT_MS);
    if (reply.kind !== "answer") return reply.detail;

    const fleet = reply.value as ClusterDocument;
    goal ??= fleet;
    reason = fleet.trouble || describeLag(fleet, goal);
    if (fleet.trouble !== "" || reason === "") break;
  }
  return reason;
}

function describeLag({ name, members, following }: ClusterDocument, goal: ClusterDocument): string {
  const thisMember = members.find((member) => member.name === name);
  const revision = Math.max(goal.revision, ...goal.members.map((member) => member.revision ?? 0));
  if ((thisMember?.revision ?? following?.inForce ?? 0) < revision)
    return `${name} does not serve revision ${revision}`;

  const isAhead = goal.members.some(
    ({ store }) => (store?.version ?? 0) > (thisMember?.store?.version ?? 0),
  );
  return isAhead ? `${name} lacks changes that were made by API or UPDATE` : "";
}
