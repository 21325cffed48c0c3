// SPDX-License-Identifier: Apache-2.0
/** Finds pools and endpoints in the configured resources, by a steered name or by an address. */
import { normaliseAddress } from "../../base/common/address.ts";
import { listText } from "../../base/common/list-text.ts";
import type { Readable } from "../../reconciler/resources/read.ts";
import { type Refused, refused } from "../../reconciler/resources/types.ts";
import { keyText, type ResourceKey } from "../../steering/resource/overlay/keys.ts";
import {
  findValueInView,
  listResourceReferences,
  readWrittenEndpoints,
  type Sections,
  type View,
} from "../../steering/resource/overlay/view.ts";
import { valueAt } from "../../steering/resource/place.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import { findSteeredNameKey } from "./replies.ts";

const NAMED_MAX = 5;

/** Returns the id of the pool that `text` means: a steered name, the id of a pool, or `pool:ID`. */
export function findPool(served: Readable, text: string): string | Refused {
  const { view } = served;
  const id = text.replace(/^pool:/, "");
  const refuse = (detail: string) => refused(422, detail, [{ field: "pool", detail }]);

  // A steered name takes precedence, since a pool with the same id may be one that the name no
  // longer uses.
  const key = id === text ? findSteeredNameKey(served, text, "pool") : null;
  const used = key === null || "status" in key ? [] : listPoolsOfName(view, key);
  if (used.length === 1) return used[0]!;
  if (used.length > 1 && !used.includes(id))
    return refuse(`${text} has several pools: name one of ${listText(used, NAMED_MAX)}.`);

  if (view.sections.pools.has(id)) return id;
  const suggestion = suggestionText(id, new Set(view.sections.pools.keys()));
  return refuse(`There is no steered name or pool ${JSON.stringify(id)}${suggestion || "."}`);
}

/** The policy of the steered name `text`, if it has no other policy and only one pool. */
export function findSimplePolicy(served: Readable, text: string): string | undefined {
  const key = text.startsWith("pool:") ? null : findSteeredNameKey(served, text, "pool");
  if (key === null || "status" in key) return undefined;

  const { policies = [], pools = [] } = Object.groupBy(
    listUsed(served.view, key),
    ({ kind }) => kind,
  );
  return policies.length === 1 && pools.length === 1 ? policies[0]!.id : undefined;
}

function listPoolsOfName(view: View, name: ResourceKey): string[] {
  return listUsed(view, name).flatMap(({ kind, id }) => (kind === "pools" ? id : []));
}

function listUsed(view: View, name: ResourceKey): ResourceKey[] {
  const used = new Map([[keyText(name), name]]);
  // The loop also visits the entries that it adds to the map.
  for (const key of used.values()) {
    if (key.kind !== "names" && key.kind !== "policies") continue;
    for (const next of listResourceReferences(view, key, findValueInView(view, key)))
      used.set(keyText(next), next);
  }
  return [...used.values()];
}

export function listWrittenAddresses(endpoint: unknown): string[] {
  return ["v4", "v6"].flatMap((key) => normaliseAddress(String(valueAt(endpoint, [key]))) ?? []);
}

export function indexAddresses(pool: unknown): ReadonlyMap<string, string> {
  const pairs = [...readWrittenEndpoints(pool)].flatMap(([id, endpoint]) =>
    listWrittenAddresses(endpoint).map((address) => [address, id] as const),
  );
  return new Map(pairs);
}

export function findPoolsWith({ pools }: Sections, addresses: readonly string[]): string[] {
  const hasAll = (pool: unknown): boolean => {
    const poolAddresses = indexAddresses(pool);
    return addresses.every((address) => poolAddresses.has(address));
  };
  return [...pools].flatMap(([id, pool]) => (hasAll(pool) ? id : [])).slice(0, NAMED_MAX);
}
