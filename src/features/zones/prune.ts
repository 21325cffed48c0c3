// SPDX-License-Identifier: Apache-2.0
/**
 * Implements the option `prune` of a zone's deletion. It also deletes the orphans: the policies,
 * pools, probes and POPs that only this zone's steered names used.
 */

import { resourceService } from "../../reconciler/resources/service.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Transaction } from "../../state/store/transaction.ts";
import { resourceText } from "../../steering/resource/overlay/keys.ts";
import { makeZoneRefusal, type ZoneFailure, type ZoneOptions } from "./resource.ts";

interface Orphans extends Pick<Transaction, "reads" | "writes"> {
  /** The names of the orphans, for the reply. */
  readonly titles: readonly string[];
}

/**
 * Prepares the reads and writes that delete the orphans. They join the transaction that deletes the
 * zone.
 */
export async function prepareOrphanDeletion(
  { services }: Host,
  apex: string,
  { holder, role = "operate" }: Pick<ZoneOptions, "holder" | "role">,
): Promise<Orphans | ZoneFailure> {
  if (holder?.rights) {
    const reason =
      "Policies belong to no zone, so `prune` needs a token that is not limited by `rights`";
    return { outcome: "forbidden", reason };
  }

  const resources = services.get(resourceService);
  const names = await resources.list("names", apex);
  if (names.length === 0) return { reads: [], writes: [], titles: [] };

  const deletions = names.map(({ kind, parent, id }) => ({ kind, parent, id, value: null }));
  const options = { prunes: true, force: true, role };
  const prepared = await resources.prepare(deletions, options);
  if ("refusal" in prepared)
    return makeZoneRefusal(prepared.refusal.detail, prepared.refusal.errors);

  const titles = prepared.resources.filter(({ kind }) => kind !== "names").map(resourceText);
  return { reads: prepared.reads, writes: prepared.writes, titles };
}
