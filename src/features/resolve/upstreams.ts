// SPDX-License-Identifier: Apache-2.0
/** The upstream resolvers of all forwarded zones, and the choice among those of one. */

import { createFilter } from "../../base/sorted-list.ts";
import type { TransferWanted, WantedZone } from "../../dataplane/transfer-link.ts";
import { Rcode } from "../../dns/iana.ts";
import type { Message } from "../../dns/message.ts";
import { choose } from "../../forward/breaker.ts";
import { apexOf } from "../../resource/changes.ts";
import { printServer } from "../../resource/server-address.ts";
import type { Forwarding } from "../../resource/types.ts";
import { monotonicMs } from "../../system/clock.ts";
import type { TransferContext } from "../../threads/transfer/context.ts";
import { createUpstream, type Upstream, type UpstreamQuery } from "./upstream.ts";

/** So long the first upstream has before the next one is asked as well. */
const HEDGE_MS = 400;
/** Longer than an upstream may take, so that what came of the query is in the report. */
const REPORT_MS = 3500;

/**
 * Gives the upstreams of a zone. `onChange` is called when the configuration has others, or for other
 * zones. How they fare is reported a moment after some are wanted.
 */
export function createUpstreams(
  { wanted, report, log }: Pick<TransferContext, "wanted" | "report" | "log">,
  onChange: () => void,
): (forward: Forwarding) => readonly Upstream[] {
  let seen: TransferWanted | null = null;
  let known = "";
  let byAddress = new Map<string, Upstream>();
  let isReporting = false;
  const forwardedIn = createFilter<WantedZone>(apexOf, ({ forward }) => forward !== undefined);
  const follow = (): void => {
    seen = wanted();
    const forwards = [...forwardedIn(seen.zones).values()]
      .map(({ apex, forward }) => ({ apex, servers: forward!.upstreams }))
      .sort((a, b) => (a.apex < b.apex ? -1 : 1));
    const text = JSON.stringify(forwards);
    if (text === known) return;
    known = text;
    const servers = forwards.flatMap((one) => one.servers);
    byAddress = new Map(
      servers.map((server) => {
        const address = printServer(server);
        return [address, byAddress.get(address) ?? createUpstream(server, monotonicMs, log)];
      }),
    );
    onChange();
  };
  const reportSoon = (): void => {
    isReporting = true;
    setTimeout(() => {
      isReporting = false;
      report({ kind: "upstreams", list: [...byAddress.values()].map((one) => one.status()) });
    }, REPORT_MS).unref();
  };
  return ({ upstreams }) => {
    if (seen !== wanted()) follow();
    if (!isReporting) reportSoon();
    return upstreams.map((server) => byAddress.get(printServer(server))!);
  };
}

/**
 * Asks the upstreams one after the other until one has an answer. A slow one is not waited for before
 * the next is asked. SERVFAIL counts if no other says more; null if none answers.
 */
export function firstAnswer(
  upstreams: readonly Upstream[],
  query: UpstreamQuery,
): Promise<Message | null> {
  const { order, trial } = choose(upstreams, monotonicMs());
  const left = [...order];
  let running = 0;
  let isDone = false;
  let failure: Message | null = null;
  return new Promise((resolve) => {
    const end = (answer: Message | null): void => {
      isDone = true;
      resolve(answer);
    };
    const next = (): void => {
      const upstream = left.shift();
      if (isDone) return;
      if (upstream !== undefined) void start(upstream);
      else if (running === 0) end(failure);
    };
    const start = async (upstream: Upstream): Promise<void> => {
      running += 1;
      const timer = setTimeout(next, HEDGE_MS);
      const answer = await upstream.ask(query);
      clearTimeout(timer);
      running -= 1;
      if (answer?.rcode === Rcode.SERVFAIL) failure = answer;
      else if (answer !== null) return end(answer);
      next();
    };
    if (trial !== null) void start(trial);
    next();
  });
}
