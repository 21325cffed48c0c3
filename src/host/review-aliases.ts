// SPDX-License-Identifier: Apache-2.0
/** Finds the ALIAS records of a running server whose targets a change ends. */
import type { AliasEffects } from "../base/alias-id.ts";
import type { Memory } from "../dataplane/memory.ts";
import { strandedAliases } from "../review/aliases.ts";
import { currentRoot } from "../table/publish.ts";

export interface AliasSources {
  readonly memory: Memory;
  readonly services: { zonesWithAlias(target: string): readonly string[] };
}

/** `counts` leaves out zones, such as those that the caller may not read. */
export function reviewAliases(
  { memory, services }: AliasSources,
  effects: AliasEffects,
  counts: (apex: string) => boolean = () => true,
): string[] {
  const apexes = new Set(effects.ended.values().flatMap(services.zonesWithAlias));
  const table = { views: memory.table, root: currentRoot(memory.control) };
  return strandedAliases(table, apexes.values().filter(counts), effects);
}
