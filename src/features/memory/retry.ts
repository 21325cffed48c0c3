// SPDX-License-Identifier: Apache-2.0
/**
 * Retries, when the operator reloads, the zones and maps whose work had a setback: it was set
 * aside, or refused for lack of memory.
 */

import { forgetSetbacks } from "../../base/system/budget/setbacks.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { isSecondary } from "../../steering/resource/roles.ts";

export function retrySetbacks({ loop, transfer, now }: Host): void {
  const subjects = [...new Set(forgetSetbacks().map(({ subject }) => subject))];
  const zones = subjects.flatMap((subject) => loop.core.zones.get(subject)?.zone ?? []);
  const maps = subjects.filter((subject) => loop.core.maps.has(subject));
  if (zones.length + maps.length === 0) return;

  // Their files have not changed, so the reload itself would skip them.
  const apexes = zones.map(({ apex }) => apex);
  loop.feed({ kind: "files-changed", now: now(), zones: apexes, maps });
  loop.signing.changed(apexes);
  for (const { apex } of zones.filter(isSecondary)) transfer.ask(apex, "refresh");
}
