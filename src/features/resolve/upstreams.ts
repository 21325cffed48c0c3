// SPDX-License-Identifier: Apache-2.0
/** The upstream resolvers of all forwarded zones. */

import { createFilter } from "../../base/common/sorted-list.ts";
import { monotonicMs } from "../../base/system/clock.ts";
import type { TransferWanted, WantedZone } from "../../runtime/dataplane/transfer-link.ts";
import { createUpstream, type Upstream } from "../../runtime/net/upstream.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { Forwarding } from "../../steering/resource/types.ts";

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
