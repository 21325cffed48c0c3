// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth announce`: tests the server once a second, and has the BGP daemon announce or withdraw
 * its anycast prefixes.
 *
 * It is a separate process, because a route has to be withdrawn when the server is killed. If this
 * process is killed, the route stays, and the next process continues from there. If it is stopped
 * in an orderly way, it withdraws the prefixes, since the server is no longer tested.
 */

import { setTimeout as pause } from "node:timers/promises";
import { apiCall } from "../../base/common/api.ts";
import { withTimeout } from "../../base/system/timeout.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { askServer } from "../../runtime/terminal/client.ts";
import type { AnycastConfig } from "../../state/config/node/anycast.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { AnycastOrder } from "../../state/documents/documents.ts";
import { type AgentLog, createTroubleReporter } from "../../steering/agent/log.ts";
import {
  type AnnouncementState,
  createAnnouncementState,
  type Decision,
  decideAnnouncement,
  type Finding,
  isOwnTurn,
  updateSiteHealth,
  wantsToLeave,
} from "./decide.ts";
import { createKeeper, type Keeper } from "./keeper.ts";
import { openRoute } from "./route.ts";
import { createSelfTest, findTestTargets } from "./self-test.ts";
import { openSites, type Sites } from "./sites.ts";

export interface Announcer {
  /**
   * Stops testing. `withdraws` also withdraws the prefixes, for the case that no other announcer
   * takes over.
   */
  close(withdraws: boolean): Promise<void>;
}

/** Time from the start of one round of tests to the next. Milliseconds. */
const ROUND_MS = 1000;

interface State {
  readonly node: NodeConfig;
  readonly anycast: AnycastConfig;
  readonly keeper: Keeper;
  readonly log: AgentLog;
  readonly test: ReturnType<typeof createSelfTest>;
  /** Names of all sites that share the anycast address. */
  readonly names: readonly string[];
  /** This site's health, and the last decision on its announcement. */
  site: AnnouncementState;
  /**
   * False while the route's state at the start is unknown, and the server has neither passed a test
   * nor been found unhealthy. No decision is made until then.
   */
  isSettled: boolean;
  /**
   * The last reply of the server; null before the first. It has the server's readiness, the state
   * that an operator has forced, and the zone to query in the test (`ask`).
   */
  order: AnycastOrder | null;
  /** Whether a request to the server's control socket is in progress. */
  isAsking: boolean;
  /** Why the server's control socket does not reply; "" if it does. */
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
  // Null if it is unknown whether the prefixes are announced.
  const wasAnnounced = keeper.inForce();
  const state: State = {
    node,
    anycast,
    keeper,
    log,
    test: createSelfTest(node.workers),
    names: anycast.sites.map(({ name }) => name),
    site: createAnnouncementState(wasAnnounced ?? true, performance.now()),
    isSettled: wasAnnounced !== null,
    order: null,
    isAsking: false,
    silence: "",
    isClosed: false,
  };

  const isAnnounced = (): boolean => state.site.announced && keeper.inForce() === true;
  const sites = openSites(anycast, node.name, isAnnounced, createTroubleReporter(log));
  const running = runRounds(state, sites);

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

async function runRounds(state: State, sites: Sites): Promise<void> {
  while (!state.isClosed) {
    const startedAt = performance.now();
    const decision = await runRound(state, sites);
    if (state.isClosed) return;
    if (decision !== null) {
      state.site = { ...state.site, announced: decision.announced };
      state.keeper.follow(decision);
    }

    await pause(Math.max(0, ROUND_MS - (performance.now() - startedAt)));
  }
}

/**
 * Tests the server once and decides on the announcement. Returns null if the route should be left
 * as it is.
 */
async function runRound(state: State, sites: Sites): Promise<Decision | null> {
  const { node, anycast, names } = state;
  await Promise.all([exchangeWithServer(state), sites.listen()]);

  const finding = await testServer(state);
  state.site = updateSiteHealth(state.site, finding, performance.now(), anycast);
  const forced = state.order?.forced ?? null;
  state.isSettled ||= finding.kind === "sound" || !state.site.isWell;
  if (!state.isSettled) return null;

  // The clock is read before the other sites are queried, so that two sites never withdraw at the
  // same time (N3 of decide.ts).
  const isTurn = names.length === 0 || isOwnTurn(names, node.name, Date.now());
  const others = wantsToLeave(state.site, forced) ? await sites.countAnnounced() : 0;
  return decideAnnouncement(state.site, finding, { forced, others, isOwnTurn: isTurn }, anycast);
}

/**
 * Sends the test queries. The server's own readiness report can add a fault to their result, but
 * not remove one.
 */
async function testServer({ node, anycast, order, silence, test }: State): Promise<Finding> {
  const prefixes = anycast.prefixes.map(({ text }) => text);
  // `ask` is the zone to query. The configured one wins; with "" the server chooses it. If the
  // server has chosen a private zone, REFUSED is a valid answer (`mayRefuse`).
  const zone = anycast.ask === "" ? (order?.ask ?? null) : anycast.ask;
  const mayRefuse = anycast.ask === "" && order?.mayRefuse === true;
  const finding = await test(await findTestTargets(node.listen, prefixes), zone ?? ".", mayRefuse);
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
async function exchangeWithServer(state: State): Promise<void> {
  if (state.isAsking) return;
  state.isAsking = true;

  const request = sendReports(state).finally(() => {
    state.isAsking = false;
  });
  await withTimeout(request, ROUND_MS / 2);
}

async function sendReports(state: State): Promise<void> {
  const socket = `${state.node.stateFolder}/${CONTROL_SOCKET_NAME}`;
  for (const report of state.keeper.takeReports()) {
    const reply = await askServer(socket, apiCall("reportAnycast", { body: report }));
    state.silence = reply.kind === "unreachable" ? reply.reason : "";
    if (reply.kind === "document") {
      const order = reply.document;
      // A reply without a zone to query keeps the zone of the earlier reply.
      const { ask, mayRefuse = false } = order.ask === null ? (state.order ?? order) : order;
      state.order = { ...order, ask, mayRefuse };
    }
    // The server may have been drained before it ended, and a drain survives a restart. So its last
    // reply stays valid.
    else if (reply.kind === "problem" && state.order === null) state.log("warn", reply.detail);
  }
}
