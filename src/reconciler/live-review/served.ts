// SPDX-License-Identifier: Apache-2.0
/** Gives the review its view of a server that runs. */

import { nameFromText } from "../../dns/protocol/names.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { hasRRsetRows, rowKey, zoneScope } from "../../state/store/zone-rows.ts";
import { readPresentHealth } from "../../steering/planning/answer-sources.ts";
import type { CoreView } from "../core/state.ts";
import type { Served } from "../review/candidate.ts";
import type { FindRows } from "../review/steered-rows.ts";

/** The parts of a running server that `Served` is read from. */
export interface Server {
  readonly memory: {
    readonly table: TableViews;
    readonly control: Parameters<typeof currentRoot>[0];
  };
  readonly services?: { aliasTargets(): ReturnType<Served["listAliasTargets"]> };
  readonly catalogs?: { statusOf(apex: string): { readonly members: number } | null | undefined };
}

export function describeServed({ memory, services, catalogs }: Server, core: CoreView): Served {
  return {
    state: core.desired,
    nowMs: Date.now(),
    readTable: () => ({ views: memory.table, root: currentRoot(memory.control) }),
    readHealth: () => readPresentHealth(core),
    forced: core.forced,
    listAliasTargets: () => services?.aliasTargets() ?? new Map(),
    countMembers: (apex) => catalogs?.statusOf(apex)?.members ?? 0,
  };
}

/** Gives for each zone a test whether an RRset has a row in the store, or null if none has. */
export function findRowsIn(reader: StoreReader): FindRows {
  return (apex) => {
    if (!hasRRsetRows(reader, apex)) return null;
    return (name, type) =>
      Boolean(
        reader.get({ scope: zoneScope(apex), key: rowKey({ owner: nameFromText(name)!, type }) })
          ?.value,
      );
  };
}
