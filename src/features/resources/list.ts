// SPDX-License-Identifier: Apache-2.0
/** The list of steering resources. A part of it costs what it has, however many steered names there are. */

import {
  differsFromFiles,
  keysIn,
  namesByZone,
  type Readable,
  resourceIn,
} from "../../reconciler/resources/read.ts";
import type { Resource } from "../../reconciler/resources/types.ts";
import { LIMIT_MAX, longPageReply, type PageQuery, pageReply } from "../../runtime/http/paging.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import type { ResourceDocument } from "../../state/documents/schema-resources.ts";
import {
  fullId,
  type ResourceKey,
  type ResourceKind,
  resourceKinds,
} from "../../steering/resource/overlay/keys.ts";

export interface ListQuery extends PageQuery {
  readonly kind?: ResourceKind | undefined;
  readonly changed: string;
}

export function documentOf(resource: Resource): ResourceDocument {
  const { kind, parent, source, etag, value, problem } = resource;
  const zone = kind === "names" ? { zone: parent } : {};
  return { kind, id: fullId(resource), ...zone, source, etag, value, ...(problem && { problem }) };
}

const cursorOf = (one: ResourceDocument): string => `${one.kind} ${one.id} ${one.zone ?? ""}`;

export async function listReply(served: Readable, query: ListQuery, path: string): Promise<Reply> {
  const { kind, changed, ...page } = query;
  const isStored = changed === "true";
  const kinds = kind === undefined ? resourceKinds : [kind];
  const isShown = ({ source, value, problem }: ResourceDocument): boolean =>
    (isStored ? source !== "file" : value !== null) || problem !== undefined;
  const read = (key: ResourceKey): ResourceDocument => documentOf(resourceIn(served, key));
  // To read a resource takes a digest of its value, so those of the files are left out before.
  const ownKeys = (one: ResourceKind) =>
    keysIn(served, one).filter((key) => !isStored || differsFromFiles(served, key));
  if (page.limit === undefined && page.cursor === "") {
    const all = kinds.values().flatMap((one) =>
      one === "names"
        ? namesByZone(served, isStored)
            .values()
            .flatMap((zone) => zone(""))
        : ownKeys(one),
    );
    return longPageReply({ all: all.map(read), isShown, keyOf: cursorOf }, page, path);
  }
  const keys = kinds.flatMap((one) =>
    one === "names"
      ? firstNames(served, isStored, page, (key) =>
          isStored ? differsFromFiles(served, key) : isShown(read(key)),
        )
      : [...ownKeys(one)],
  );
  const reply = pageReply(keys.map(read).filter(isShown), cursorOf, page, path);
  const link = reply.headers?.["link"];
  if (link === undefined) return reply;
  const filter = new URLSearchParams({ changed, ...(kind && { kind }) });
  return { ...reply, headers: { link: link.replace("?", `?${filter}&`) } };
}

/** The steered names after the cursor, of all zones: one more than a part has. */
function firstNames(
  served: Readable,
  isStored: boolean,
  { limit = LIMIT_MAX, cursor }: PageQuery,
  isShown: (key: ResourceKey) => boolean,
): ResourceKey[] {
  const from = cursor.startsWith("names ") ? cursor.split(" ")[1]! : "";
  if (from === "" && cursor > "names ") return [];
  let best: (readonly [cursor: string, key: ResourceKey])[] = [];
  let bound = "\uffff";
  const trim = (): void => {
    best = best.sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, limit + 1);
    if (best.length > limit) bound = best.at(-1)![0];
  };
  for (const zone of namesByZone(served, isStored)) {
    let count = 0;
    for (const key of zone(from)) {
      const text = `names ${key.id} ${key.parent}`;
      if (text > bound || count > limit) break;
      if (text <= cursor || !isShown(key)) continue;
      best.push([text, key]);
      count += 1;
    }
    if (best.length > 2 * limit) trim();
  }
  trim();
  return best.map(([, key]) => key);
}
