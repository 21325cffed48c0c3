// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps one client for each upstream resolver of the forwarded zones, and reports their status to
 * the control thread.
 */

import { createFilter } from "../../base/common/sorted-list.ts";
import { monotonicMs } from "../../base/system/clock.ts";
import { loadNative } from "../../runtime/dataplane/native.ts";
import { createSocketOpener } from "../../runtime/dataplane/query-sockets.ts";
import type { TransferWanted, WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { createUpstream, type Upstream } from "../../runtime/net/upstream.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { Forwarding } from "../../steering/resource/types.ts";

/**
 * Delay of a status report. It is longer than an upstream may take, so that the report includes the
 * outcome of the query.
 */
const REPORT_MS = 3500;

/**
 * Returns a function that returns the upstreams of a zone. `onChange` is called when the configured
 * upstreams or forwarded zones change. The status of all upstreams is reported REPORT_MS after a
 * use.
 */
export function createUpstreams(
  { wanted, report, log }: Pick<TransferContext, "wanted" | "report" | "log">,
  onChange: () => void,
): (forward: Forwarding) => readonly Upstream[] {
  let lastConfig: TransferWanted | null = null;
  let lastForwardsJson = "";
  let byAddress = new Map<string, Upstream>();
  let byZone = new WeakMap<Forwarding, readonly Upstream[]>();
  let isReporting = false;
  const { addon } = loadNative();
  const open = addon === null ? undefined : createSocketOpener(addon);
  const filterForwarded = createFilter<WantedZone>(apexOf, ({ forward }) => forward !== undefined);

  const applyConfig = (): void => {
    lastConfig = wanted();
    const forwards = [...filterForwarded(lastConfig.zones).values()]
      .map(({ apex, forward }) => ({ apex, servers: forward!.upstreams }))
      .sort((a, b) => (a.apex < b.apex ? -1 : 1));
    const forwardsJson = JSON.stringify(forwards);
    if (forwardsJson === lastForwardsJson) return;
    lastForwardsJson = forwardsJson;

    const servers = forwards.flatMap((zone) => zone.servers);
    byAddress = new Map(
      servers.map((server) => {
        const address = printServer(server);
        return [address, byAddress.get(address) ?? createUpstream(server, monotonicMs, log, open)];
      }),
    );
    byZone = new WeakMap();
    onChange();
  };

  const reportSoon = (): void => {
    isReporting = true;
    setTimeout(() => {
      isReporting = false;
      report({
        kind: "upstreams",
        list: [...byAddress.values()].map((upstream) => upstream.status()),
      });
    }, REPORT_MS).unref();
  };

  return (forward) => {
    if (lastConfig !== wanted()) applyConfig();
    if (!isReporting) reportSoon();
    if (!byZone.has(forward))
      byZone.set(
        forward,
        forward.upstreams.map((server) => byAddress.get(printServer(server))!),
      );
    return byZone.get(forward)!;
  };
}
