// SPDX-License-Identifier: Apache-2.0
/**
 * Shares forced states (drains, and `force up` or `force down`) in a cluster. A command on one
 * server is agreed on by a majority, and every server then gets the complete list. A state in that
 * list is called common, and has the field `shared`; a server can also have local states of its
 * own. The subject of a state is an endpoint, a pool, a POP, or the server itself. Guards are the
 * checks that refuse a command which would leave clients without an endpoint.
 *
 * Invariants
 *   F1  Without a majority a command applies to this server only, and the reply reports that. If it
 *       is repeated later, it applies to all servers.
 *   F2  Only a majority can end a common state, or confirm that there is none. A minority of a
 *       split network may take endpoints out of service, but must not bring back what the others
 *       keep out. `force up` does that for one server.
 *   F3  If a subject has both a local and a common state, the later one applies.
 *   F4  A server that only follows a cluster decides for itself alone, as in F1 and F2. Its reply
 *       names the servers that decide for all.
 *   F5  A command is checked against the list that a majority has confirmed, and counts only if the
 *       cluster has changed nothing since. Otherwise it is checked again. So two commands on
 *       different servers cannot together drain what the guards would refuse.
 *   F6  The guards hold for each server of the cluster, with the states that it alone has.
 *   F7  Times in the common list are by the clock of the cluster (src/cluster/thread/clock.ts).
 *   F8  The reply waits until every server and follower has saved the change, or names it. So their
 *       first answers after a crash have it.
 */

import { describeLate } from "../../../base/common/absent-text.ts";
import { createTurns } from "../../../cluster/thread/notifier.ts";
import type { ForcedReply } from "../../../state/documents/documents.ts";
import type { ForcedQuestion } from "../../../state/documents/survey.ts";
import type { AgreedForced, ClusterDocument } from "../../../state/revision/documents.ts";
import { SERVER } from "../../../steering/planning/forced.ts";
import type { ForcedRequest } from "../../../steering/planning/forced-order.ts";
import type { ForcedService } from "../../drain/service.ts";
import { orderAlone, orderOnFollower, withWarnings } from "./forced-alone.ts";
import { orderForAll } from "./forced-for-all.ts";
import { type Context, createCommonList, type SharedForcedOptions } from "./forced-list.ts";

export interface SharedForcedService {
  /** Carries out a command, or its dry run. That is what "to order" means here. */
  order(request: ForcedRequest): ForcedReply | Promise<ForcedReply>;
  agreed(list: AgreedForced): void;
  /** Whether the list of another server, or a later one, is in force here. */
  hasList(question: ForcedQuestion): boolean;
  /** Sets how far the clock of the cluster is ahead of this server's. */
  setClock(offsetMs: number): void;
  clockOffsetMs(): number;
}

export function createSharedForced(options: SharedForcedOptions): SharedForcedService {
  const { forced, ask, follows = [] } = options;
  const common = createCommonList(options);
  const inTurn = createTurns();

  const orderShared = async (context: Context, request: ForcedRequest): Promise<ForcedReply> => {
    if (follows.length > 0) return orderOnFollower(context, request);
    // Without a majority each command waits for seconds. So ask once before queueing, or these
    // waits would add up.
    const listReply = await context.ask({ kind: "forced-list" });
    if (listReply.kind !== "answer") return orderAlone(context, request, listReply.detail);

    const { reply, unreachable } = await inTurn(() => orderForAll(context, request));
    // The next command need not wait for slow servers.
    return unreachable ? withWarnings(reply, await awaitAllServers(context, unreachable)) : reply;
  };

  return {
    /**
     * Four cases stay on this server, in this order: `resume`, a dry run on a follower, a server
     * without a cluster, and a drain of the server itself (the subject `SERVER`). Any other command
     * goes to the cluster.
     */
    order(request) {
      if (request.action === "resume" && ask !== null)
        return orderResume({ ...options, ask, common }, request);

      if (request.dryRun && follows.length > 0 && request.subject !== SERVER.id) {
        const warning = `this would apply to ${options.name} alone, which only follows the cluster`;
        return withWarnings(forced.order(request), [warning]);
      }

      if (ask === null) return forced.order(request);
      // A drain of the server itself is never shared: its anycast address is withdrawn here, and
      // stays announced elsewhere.
      if (request.subject === SERVER.id && isAboutServer(forced.plan(request)))
        return forced.order(request);

      return (request.dryRun ? dryRunShared : orderShared)({ ...options, ask, common }, request);
    },
    agreed: common.announced,
    hasList({ index, digest }) {
      const own = common.describe();
      return own.index >= index || own.digest === digest;
    },
    setClock: common.setClock,
    clockOffsetMs: common.offsetMs,
  };
}

/** Returns warnings of the servers that have not confirmed the present list (F8). */
async function awaitAllServers(
  { common, survey }: Context,
  unreachable: readonly string[],
): Promise<string[]> {
  const { missing = [] } = (await survey?.(common.describe()))?.coverage ?? {};
  const late = missing.map(({ name }) => name).filter((name) => !unreachable.includes(name));
  return describeLate({ late });
}

/**
 * `resume` puts recovered endpoints back into service, which wait for that after a failure. Each
 * server keeps these waits for itself. The reply only warns of that: `shared: false` would report
 * the command as failed.
 */
async function orderResume(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const reply = context.forced.order(request);
  if ("refusal" in reply || (await isOnlyServer(context))) return reply;

  const verb = request.dryRun ? "would apply" : "applies";
  return withWarnings(reply, [
    `this ${verb} to ${context.name} alone, because each server keeps its own waits. Run the command on the other servers too`,
  ]);
}

async function isOnlyServer({ ask, follows = [] }: Context): Promise<boolean> {
  if (follows.length > 0) return false;

  const fleetReply = await ask({ kind: "fleet" });
  if (fleetReply.kind !== "answer") return false;
  // `subscribers` are the followers.
  const { members, subscribers = [], absentSubscribers = [] } = fleetReply.value as ClusterDocument;
  return members.length + subscribers.length + absentSubscribers.length <= 1;
}

/**
 * A dry run, which warns if the command would apply to this server only (F1). It uses this server's
 * view of the cluster, because asking a missing majority takes seconds.
 */
async function dryRunShared(context: Context, request: ForcedRequest): Promise<ForcedReply> {
  const fleetReply = await context.ask({ kind: "fleet" });
  // Why the cluster does not work; "" if it does.
  const trouble =
    fleetReply.kind === "answer"
      ? (fleetReply.value as ClusterDocument).trouble
      : fleetReply.detail;
  const reply = context.forced.order(request);
  if (trouble === "") return reply;
  return withWarnings(reply, [`this would apply only to ${context.name}, because ${trouble}`]);
}

/**
 * Whether the subject really is the server, since a POP or pool may have the same name. A refusal
 * counts too, because it needs no cluster.
 */
function isAboutServer(plan: ReturnType<ForcedService["plan"]>): boolean {
  return "refusal" in plan || plan.subject === SERVER.id;
}
