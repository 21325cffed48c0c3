// SPDX-License-Identifier: Apache-2.0
/** The state of the resolvers of forwarded zones, as documents and metrics show it. */
import type * as z from "zod";
import type { Plain } from "../../base/common/plain.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type * as schemas from "./schemas.ts";

export type UpstreamStatus = Plain<z.infer<typeof schemas.upstreamShape>>;

/** All that zones name, each once. Of those that were not asked yet nothing is reported. */
export function upstreamStatuses(
  zones: Iterable<{ readonly zone: Pick<Zone, "forward"> }>,
  reported: readonly UpstreamStatus[],
): readonly UpstreamStatus[] {
  const known = new Map(reported.map((one) => [one.upstream, one]));
  const all = new Map<string, UpstreamStatus>();
  for (const { zone } of zones) {
    for (const server of zone.forward?.upstreams ?? []) {
      const upstream = printServer(server);
      const idle = { upstream, state: "closed", answered: 0, failed: 0, error: null } as const;
      all.set(upstream, known.get(upstream) ?? idle);
    }
  }
  return [...all.values()];
}
