// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps old machines in service until their replacements have been probed. Machines are withdrawn
 * as soon as their successors are listed, and the first probe of those comes up to a second later.
 * In between their POP would have nothing that is up, and its clients would get another one for a
 * whole TTL. So the old machines serve a moment longer: caches have their addresses anyway.
 *
 * Invariants
 *   make-before-break  A configuration that removes most of the working endpoints of a pool at a POP waits for
 *       the first verdicts on their replacements (src/reconciler/core/steering-waits.ts).
 *   leaving-hands-over  A leaving endpoint needs no new steering. It keeps its clients while nothing else is up
 *       at its POP, and a starting one there has no verdict yet.
 */
import { remembered } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import { siteOf } from "./starts.ts";
import type { Judged, SteeringCore } from "./state.ts";

/** A probe that is slow or never runs must not hold back other changes for longer. Milliseconds. */
export const HANDOVER_MS_MAX = 5000;

const hasClients = (verdict: EndpointVerdict | undefined): boolean =>
  verdict?.status === "up" || (verdict?.phase === "leaving" && verdict.lingers !== undefined);

/**
 * Whether an endpoint still waits for its first verdict. A family that cannot be probed will never
 * have one.
 */
const isAwaited = ({ status, v4, v6, unprobed }: EndpointVerdict): boolean =>
  status === "unknown" && (unprobed === undefined || (v4 !== null && v6 !== null));

/**
 * Whether the wanted configuration should wait for the first verdicts on its new endpoints
 * (make-before-break).
 */
export function isHandingOver({ serving, endpoints, verdicts }: SteeringCore): boolean {
  if (serving === null) return false;

  const coming = endpoints.endpoints.filter((_, i) => isAwaited(verdicts[i]!));
  const sites = new Set(coming.map(siteOf));
  const working = serving.endpoints.endpoints.filter(
    (endpoint, i) => hasClients(serving.verdicts[i]) && sites.has(siteOf(endpoint)),
  );

  return Map.groupBy(working, siteOf)
    .values()
    .some((siteEndpoints) => {
      const staying = siteEndpoints.filter(({ id }) =>
        hasClients(verdicts[endpoints.at.get(id) ?? -1]),
      );
      return staying.length < siteEndpoints.length / 2;
    });
}

const hasLeaving = remembered((verdicts: readonly EndpointVerdict[]) =>
  verdicts.some(({ phase }) => phase === "leaving"),
);

/**
 * Lets leaving endpoints linger while a replacement awaits its verdict (leaving-hands-over).
 * `verdicts` include the forced states.
 */
export function lingerUntilReplaced(
  { endpoints: { endpoints }, judged }: Judged,
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (!hasLeaving(verdicts)) return verdicts;

  const coming = endpoints.filter((_, i) => {
    return verdicts[i]!.phase === "starting" && isAwaited(verdicts[i]!);
  });
  const sites = new Set(coming.map(siteOf));

  const lingers = endpointFlags.V4 | endpointFlags.V6;
  return verdicts.map((verdict, i) => {
    const isBySource = verdict.phase === "leaving" && verdict.forced?.source === "discovery";
    const stays = isBySource && judged[i]!.status === "up" && sites.has(siteOf(endpoints[i]!));
    return stays ? { ...verdict, lingers } : verdict;
  });
}
