// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the API's list of steering resources, with paging. There may be very many steered names,
 * so the cost of a page depends only on its size.
 */

import {
  differsFromFiles,
  listResourceKeys,
  listSteeredNamesByZone,
  type Readable,
  readResource,
} from "../../reconciler/resources/read.ts";
import type { Resource } from "../../reconciler/resources/types.ts";
import {
  isWholeList,
  LIMIT_MAX,
  longPageReply,
  type PageQuery,
  sortAfterCursor,
} from "../../runtime/http/paging.ts";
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

export function resourceToDocument(resource: Resource): ResourceDocument {
  const { kind, parent, source, etag, value, problem } = resource;
  const zone = kind === "names" ? { zone: parent } : {};
  return { kind, id: fullId(resource), ...zone, source, etag, value, ...(problem && { problem }) };
}

const cursorOf = (document: ResourceDocument): string =>
  `${document.kind} ${document.id} ${document.zone ?? ""}`;

/** The same as `cursorOf` of its document. */
const cursorOfKey = (key: ResourceKey): string =>
  `${key.kind} ${fullId(key)} ${key.kind === "names" ? key.parent : ""}`;

export function buildResourceListReply(
  served: Readable,
  query: ListQuery,
  path: string,
): Promise<Reply> {
  const { kind, changed, ...page } = query;
  const onlyChanged = changed === "true";
  const kinds = kind === undefined ? resourceKinds : [kind];
  const isShown = ({ source, value, problem }: ResourceDocument): boolean =>
    (onlyChanged ? source !== "file" : value !== null) || problem !== undefined;
  const read = (key: ResourceKey): ResourceDocument =>
    resourceToDocument(readResource(served, key));
  // Reading a resource computes a digest of its value, so unchanged ones are filtered out first.
  const listKeys = (listedKind: ResourceKind) =>
    listResourceKeys(served, listedKind).filter(
      (key) => !onlyChanged || differsFromFiles(served, key),
    );

  if (isWholeList(page)) {
    const allKeys = kinds.values().flatMap((listedKind) =>
      listedKind === "names"
        ? listSteeredNamesByZone(served, onlyChanged)
            .values()
            .flatMap((listNamesFrom) => listNamesFrom(""))
        : listKeys(listedKind),
    );
    return longPageReply({ all: allKeys.map(read), isShown, keyOf: cursorOf }, page, path);
  }

  const keys = kinds.flatMap((listedKind) =>
    listedKind === "names"
      ? findNextNames(served, onlyChanged, page, (key) =>
          onlyChanged ? differsFromFiles(served, key) : isShown(read(key)),
        )
      : [...listKeys(listedKind)],
  );
  // Only the resources of the page are read. The link to the next page keeps the filters.
  const all = sortAfterCursor(keys, cursorOfKey, page.cursor).values().map(read);
  const filteredPage = { changed, kind, ...page };
  return longPageReply({ all, isShown, keyOf: cursorOf }, filteredPage, path);
}

/**
 * Returns the first steered names after the cursor, merged from all zones. It returns one more than
 * a page holds, to show whether another page follows.
 */
function findNextNames(
  served: Readable,
  onlyChanged: boolean,
  { limit = LIMIT_MAX, cursor }: PageQuery,
  isShown: (key: ResourceKey) => boolean,
): ResourceKey[] {
  const from = cursor.startsWith("names ") ? cursor.split(" ")[1]! : "";
  if (from === "" && cursor > "names ") return [];

  // The smallest cursors so far. Once there are enough, a name after `bound` cannot be on the page.
  let best: (readonly [cursor: string, key: ResourceKey])[] = [];
  let bound = "\uffff";
  const trim = (): void => {
    best = best.sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, limit + 1);
    if (best.length > limit) bound = best.at(-1)![0];
  };

  for (const listNamesFrom of listSteeredNamesByZone(served, onlyChanged)) {
    let count = 0;
    for (const key of listNamesFrom(from)) {
      const keyCursor = cursorOfKey(key);
      if (keyCursor > bound || count > limit) break;
      if (keyCursor <= cursor || !isShown(key)) continue;
      best.push([keyCursor, key]);
      count += 1;
    }
    if (best.length > 2 * limit) trim();
  }

  trim();
  return best.map(([, key]) => key);
}
