// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of `azimuth fleet`, which show, add, move and remove servers. Each returns the exit
 * code. In a `ClusterDocument`, `subscribers` are the followers: servers that copy from the cluster
 * without voting.
 */
import { setTimeout as pause } from "node:timers/promises";
import { jsonText, printDocument } from "../../runtime/terminal/context.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { ClusterMember } from "../../state/revision/documents.ts";
import { assessClusterCondition, assessRevisionProgress } from "../../state/revision/progress.ts";
import { askClusterOrExit, type ClusterContext, catchCommandEnd } from "./run-context.ts";
import { formatFleet } from "./text.ts";
import {
  CONNECT_MS,
  POLL_MS,
  printLostByJoining,
  WATCH_MS,
  waitForCluster,
} from "./wait-served.ts";

/** Servers differ for a moment after each change. `fleet` reports only a difference that lasts this long. */
const SETTLE_MS = 4000;
/** A server with a new address takes longer, because it must first learn that address. */
const MOVE_MS = 10_000;

export function runClusterStatus(context: ClusterContext): Promise<number> {
  return catchCommandEnd(async () => {
    // "unsettled" may be only a moment after a change, so wait for it to pass.
    const cluster = await waitForCluster(
      context,
      SETTLE_MS,
      (document) => assessClusterCondition(document) !== "unsettled",
    );
    // The server could not open its port for the cluster.
    if (cluster.lacksPort) {
      context.terminal.err(
        `azimuth: the server is not participating in the cluster: ${printable(cluster.trouble)}\n`,
      );
      // The same codes as for a cluster thread that has failed.
      return context.remote ? exitCodes.NEGATIVE : exitCodes.UNREACHABLE;
    }

    printDocument(context, cluster, formatFleet);
    return assessClusterCondition(cluster) === "sound" ? exitCodes.GOOD : exitCodes.NEGATIVE;
  });
}

/** Adds a server, gives it a new address, or removes it (`address` null). Then waits until that has taken effect. */
export function runMembership(
  context: ClusterContext,
  name: string,
  address: string | null,
): Promise<number> {
  return catchCommandEnd(async () => {
    const { terminal } = context;
    const removed = address === null;
    const author = terminal.user();

    // `formerEntry` is set if the server is a member already and gets a new address. It stays
    // undefined for the server that is asked, and for the address "", which keeps the previous one.
    const cluster = address ? await askClusterOrExit(context, { kind: "fleet" }) : null;
    const formerEntry = cluster?.members.find(
      (known) => known.name === name && name !== cluster.name,
    );
    await askClusterOrExit(context, {
      kind: "server",
      name,
      address: address ?? "",
      removed,
      author,
    });

    const outcome = await waitForMember(context, name, removed, formerEntry);
    const { member, role, revision, isDone, lacksRevision } = outcome;

    if (!removed && member) printLostByJoining(context, member);
    if (context.json) terminal.out(jsonText({ server: name, role }));
    else if (!lacksRevision)
      terminal.out(`${printable(describeMembership(name, removed, isDone))}\n`);

    if (formerEntry && role === "unreachable") {
      const text = `${name} does not answer at ${address}: start it, open that TCP port, or run \`azimuth move\` on it`;
      terminal.err(`azimuth: warning: ${printable(text)}\n`);
    }
    if (!lacksRevision) return exitCodes.GOOD;

    const text = `${name} belongs to the cluster, but does not serve revision ${revision}`;
    terminal.err(`azimuth: ${printable([text, ...(member?.reasons ?? [])].join(": "))}\n`);
    return exitCodes.NEGATIVE;
  });
}

/**
 * Polls until the server has joined or is gone, or the time is over. `before`: its state at its
 * former address. In the result, `role` is null for a server that is not listed, and
 * `lacksRevision` means that it has joined but does not serve the cluster's revision.
 */
async function waitForMember(
  context: ClusterContext,
  name: string,
  removed: boolean,
  before: ClusterMember | undefined,
) {
  const startedAt = Date.now();
  const connectMs = before ? MOVE_MS : CONNECT_MS;

  for (;;) {
    const { members, revision } = await askClusterOrExit(context, { kind: "fleet" });
    const member = members.find((known) => known.name === name);

    // The connection to its former address stays open for a moment, and proves nothing about the
    // new address. An unchanged `since` shows that it is still that connection.
    const hadAddress = before !== undefined && before.address !== "";
    const isFormerConnection = hadAddress && member?.since === before.since;
    const role = isFormerConnection ? "unreachable" : (member?.role ?? null);

    const progress = member && assessRevisionProgress(member, revision);
    // Here "follower" is a role in Raft, and "member" is the role of all servers with etcd.
    const isMember = role === "leader" || role === "follower" || role === "member";
    const isDone = removed ? role === null : isMember && progress !== "pending";

    // An unreachable server may be started much later, so it is not awaited for long.
    const waitMs = role === "unreachable" && !removed ? connectMs : WATCH_MS;
    if (isDone || Date.now() >= startedAt + waitMs) {
      const lacksRevision = !removed && isMember && progress !== "serves";
      return { member, role, revision, isDone, lacksRevision };
    }
    await pause(POLL_MS);
  }
}

function describeMembership(name: string, removed: boolean, isDone: boolean): string {
  if (removed) return `${name} does not belong to the cluster any more.`;
  return isDone
    ? `${name} has joined and is up to date.`
    : `${name} will join as soon as it can be reached.`;
}
