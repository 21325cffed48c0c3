// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth announce`: tests the server once a second, and has the BGP daemon announce or withdraw
 * its anycast prefixes.
 *
 * It is a separate process, because a route has to be withdrawn when the server is killed. This
 * process may be killed as well: the route stays, and the next process continues from there. It
 * withdraws the prefixes only when it is stopped, since nobody tests the server any more.
 */
import { setTimeout as pause } from "node:timers/promises";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { askServer } from "../../runtime/terminal/client.ts";
import type { AnycastConfig } from "../../state/config/node/anycast.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { AnycastOrder } from "../../state/documents/documents.ts";
import { type AgentLog, createTroubles } from "../../steering/agent/log.ts";
import {
  type AnnouncementState,
  type Decision,
  decide,
  type Finding,
  isOwnTurn,
  judge,
  newSite,
  wantsToLeave,
} from "./decide.ts";
import { createKeeper, type Keeper } from "./keeper.ts";
import { openRoute } from "./route.ts";
import { createSelfTest, targetsOf } from "./self-test.ts";
import { openSites, type Sites } from "./sites.ts";

export interface Announcer {
  /** Ends. `withdraws`: nobody will watch the server from now on. */
  close(withdraws: boolean): Promise<void>;
}

/** From one round to the next. Milliseconds. */
const ROUND_MS = 1000;

interface State {
  readonly node: NodeConfig;
  readonly anycast: AnycastConfig;
  readonly keeper: Keeper;
  readonly log: AgentLog;
  readonly test: ReturnType<typeof createSelfTest>;
  readonly names: readonly string[];
  site: AnnouncementState;
  /** False until it is plain what to do with a route that may be there or not. */
  isSettled: boolean;
  /** The last reply of the server; null before the first. */
  order: AnycastOrder | null;
  isAsking: boolean;
  /** Why the server does not reply; "" if it does. */
  silence: string;
  isClosed: boolean;
}

export async function startAnnouncer(
  node: NodeConfig,
  anycast: AnycastConfig,
  log: AgentLog,
  route = openRoute(anycast),
): Promise<Announcer> {
  const keeper = await createKeeper(route, log);
  const found = keeper.inForce();
  const state: State = {
    node,
    anycast,
    keeper,
    log,
    test: createSelfTest(node.workers),
    names: anycast.sites.map(({ name }) => name),
    site: newSite(found ?? true, performance.now()),
    isSettled: found !== null,
    order: null,
    isAsking: false,
    silence: "",
    isClosed: false,
  };
  const isAnnounced = (): boolean => state.site.announced && keeper.inForce() === true;
  const sites = openSites(anycast, node.name, isAnnounced, createTroubles(log));
  const running = run(state, sites);
  return {
    async close(withdraws) {
      state.isClosed = true;
      await running;
      sites.close();
      await keeper.idle();
      if (!withdraws) return;
      keeper.follow({ announced: false, reason: "`azimuth announce` was stopped" });
      await keeper.idle();
    },
  };
}

async function run(s: State, sites: Sites): Promise<void> {
  while (!s.isClosed) {
    const startedAt = performance.now();
    const decision = await round(s, sites);
    if (s.isClosed) return;
    if (decision !== null) {
      s.site = { ...s.site, announced: decision.announced };
      s.keeper.follow(decision);
    }
    await pause(Math.max(0, ROUND_MS - (performance.now() - startedAt)));
  }
}

/** Null while it is better to leave everything as it is. */
async function round(s: State, sites: Sites): Promise<Decision | null> {
  const { node, anycast, names } = s;
  await Promise.all([consult(s), sites.listen()]);
  const finding = await examine(s);
  s.site = judge(s.site, finding, performance.now(), anycast);
  const forced = s.order?.forced ?? null;
  s.isSettled ||= finding.kind === "sound" || !s.site.isWell;
  if (!s.isSettled) return null;
  // Before the others are asked, and not when they have answered (N3 of decide.ts).
  const isTurn = names.length === 0 || isOwnTurn(names, node.name, Date.now());
  const others = wantsToLeave(s.site, forced) ? await sites.countAnnounced() : 0;
  return decide(s.site, finding, { forced, others, isOwnTurn: isTurn }, anycast);
}

/** The answers count first. The server's own report can add a fault, but not remove one. */
async function examine({ node, anycast, order, silence, test }: State): Promise<Finding> {
  const prefixes = anycast.prefixes.map(({ text }) => text);
  const zone = anycast.ask === "" ? (order?.ask ?? null) : anycast.ask;
  const mayRefuse = anycast.ask === "" && order?.mayRefuse === true;
  const finding = await test(await targetsOf(node.listen, prefixes), zone ?? ".", mayRefuse);
  if (finding.kind === "dead" || finding.kind === "partial") return finding;
  if (order !== null && !order.ready.ok) {
    return { kind: "faulty", reason: order.ready.reasons.join("; ") };
  }
  if (zone !== null) return finding;
  const why = silence === "" ? "has none yet" : `cannot be asked for one: ${silence}`;
  return {
    kind: "faulty",
    reason: `there is no zone for the test query, because the server ${why}`,
  };
}

/**
 * Reports the announcement to the server, and asks for its state. A server that does not reply
 * may still answer its clients, so the wait is never longer than a round.
 */
async function consult(s: State): Promise<void> {
  if (s.isAsking) return;
  s.isAsking = true;
  const asked = sendReports(s).finally(() => {
    s.isAsking = false;
  });
  await Promise.race([asked, pause(ROUND_MS / 2)]);
}

async function sendReports(s: State): Promise<void> {
  const socket = `${s.node.stateFolder}/${CONTROL_SOCKET_NAME}`;
  for (const report of s.keeper.takeReports()) {
    const reply = await askServer(socket, "POST", "/api/v1/anycast", null, "", report);
    s.silence = reply.kind === "unreachable" ? reply.reason : "";
    if (reply.kind === "document") {
      const order = reply.document as AnycastOrder;
      const { ask, mayRefuse = false } = order.ask === null ? (s.order ?? order) : order;
      s.order = { ...order, ask, mayRefuse };
    }
    // It may have been drained before it ended, and it keeps that: its last word holds.
    else if (reply.kind === "problem" && s.order === null) s.log("warn", reply.detail);
  }
}
