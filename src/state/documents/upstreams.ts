// SPDX-License-Identifier: Apache-2.0
/** The state of the resolvers of forwarded zones, as documents and metrics show it. */
import type * as z from "zod";
import type { Plain } from "../../base/common/plain.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type * as schemas from "./schemas.ts";

export type UpstreamStatus = Plain<z.infer<typeof schemas.upstreamShape>>;

/**
 * Lists the status of each resolver that a zone forwards to, once. A resolver that has not been
 * queried yet has no report, and is shown as idle.
 */
export function listUpstreamStatuses(
  zones: Iterable<{ readonly zone: Pick<Zone, "forward"> }>,
  reported: readonly UpstreamStatus[],
): readonly UpstreamStatus[] {
  const reportByUpstream = new Map(reported.map((status) => [status.upstream, status]));
  const statuses = new Map<string, UpstreamStatus>();
  for (const { zone } of zones) {
    for (const server of zone.forward?.upstreams ?? []) {
      const upstream = printServer(server);
      const idle = { upstream, state: "closed", answered: 0, failed: 0, error: null } as const;
      statuses.set(upstream, reportByUpstream.get(upstream) ?? idle);
    }
  }
  return [...statuses.values()];
}
