// SPDX-License-Identifier: Apache-2.0
/**
 * Components that the tabs of the view Steering share: the frame with the tabs, a table that the
 * server pages, links to resources, and displays of health and load.
 */

import type { ComponentChildren } from "preact";
import { type ApiCall, apiCall, type QueryOf } from "../../../base/common/api.ts";
import { isStagedId } from "../../../base/common/staged-id.ts";
import type { EndpointCounts } from "../../../steering/planning/report-shapes.ts";
import { href, useQuery } from "../data/address.ts";
import { useDocument } from "../data/documents.ts";
import { Search } from "../parts/form.tsx";
import { Tabs, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Pager, Table, type TableProps, useCursor } from "../parts/table.tsx";
import { Badge, Bar } from "../parts/values.tsx";
import { idText, numberText } from "../parts/words.ts";
import { describeEndpointCounts, loadTone } from "./words.ts";

const PAGE_SIZE = 50;
/** The poll interval for documents that change only with the configuration. */
export const RARE_POLL_MS = 30_000;

const TABS = ["Policies", "Pools", "Endpoints", "POPs", "Sources", "Explain"] as const;
type Tab = (typeof TABS)[number];

export const steeringTabLink = (title: Tab) => ({
  title,
  href: href(title === "Policies" ? ["steering"] : ["steering", title.toLowerCase()]),
});

export function Frame({ tab, children }: { tab: Tab; children: ComponentChildren }) {
  const sourceLists = [
    useDocument(apiCall("listSources"), RARE_POLL_MS),
    useDocument(apiCall("listAliasTargets", { query: { limit: 1 } }), RARE_POLL_MS),
  ];
  const hasSources = tab === "Sources" || sourceLists.some(({ data }) => data?.length);
  const tabs = TABS.filter((title) => title !== "Sources" || hasSources).map(steeringTabLink);
  const changes = <a href={href(["steering", "changes"])}>Differences from the files</a>;

  return (
    <View title="Steering" actions={changes}>
      <Tabs label="Steering" tabs={tabs} current={tab} />
      {children}
    </View>
  );
}

export function Find({ label }: { label: string }) {
  const [find, setFind] = useQuery("find");
  return <Search label={label} value={find} onSearch={setFind} />;
}

interface PagedProps<T> extends Omit<TableProps<T>, "rows" | "columns"> {
  readonly buildCall: (
    page: Pick<QueryOf<"listEndpoints">, "order" | "limit" | "cursor">,
  ) => ApiCall<readonly T[]>;
  readonly columns: (rows: readonly T[]) => TableProps<T>["columns"];
}

export function PagedTable<T>({ buildCall, columns, ...table }: PagedProps<T>) {
  const { cursor, pager } = useCursor(buildCall({}).path);
  const list = useDocument(buildCall({ order: "trouble", limit: PAGE_SIZE, cursor }));
  const pages = pager(list.answer?.next ?? "");
  const total = Number(list.answer?.headers.get("x-total-count"));

  return (
    <Await of={list}>
      {(rows) => (
        <div>
          <Table {...table} rows={rows} columns={columns(rows)} />
          <Pager {...pages} text={`${pages.text}, ${numberText(total)} in all`} />
        </div>
      )}
    </Await>
  );
}

const SUGGESTED_MAX = 200;

export function useIds(kind: "pops" | "pools" | "probes" | "maps" | undefined): readonly string[] {
  const limit = SUGGESTED_MAX;
  // Pools are read from their summaries, because their resources contain all their endpoints.
  const call: ApiCall<readonly ({ id: string } | { pool: string })[]> =
    kind === "pools"
      ? apiCall("listPoolSummaries", { query: { limit } })
      : apiCall("listResources", { query: { kind, limit: kind === "pops" ? undefined : limit } });
  const { data = [] } = useDocument(kind ? call : null, Infinity);
  return data.map((row) => ("id" in row ? row.id : row.pool)).filter((id) => !isStagedId(id));
}

type Linked = "policies" | "pools" | "pops" | "endpoints";

/**
 * Returns the address segments of a resource's page. The id of an endpoint, `pool/name`, gives two.
 */
export const resourcePageParts = (kind: Linked, id: string): readonly string[] => {
  const slashIndex = kind === "endpoints" ? id.indexOf("/") : -1;
  return [
    "steering",
    kind,
    ...(slashIndex < 0 ? [id] : [id.slice(0, slashIndex), id.slice(slashIndex + 1)]),
  ];
};

export function ResourceLink({ kind, id }: { kind: Linked; id: string }) {
  return <a href={href(resourcePageParts(kind, id))}>{idText(id)}</a>;
}

/** Links to resources. `count` is their total, if `ids` has only some of them. */
export function Links(props: { kind: Linked; ids: readonly string[]; count?: number }) {
  const { kind, ids, count = ids.length } = props;
  if (count === 0) return <span class="soft">none</span>;
  return (
    <span class="steering-links">
      {ids.map((id) => (
        <ResourceLink key={id} kind={kind} id={id} />
      ))}
      {count > ids.length && <span class="soft">and {numberText(count - ids.length)} more</span>}
    </span>
  );
}

export function Health({ of }: { of: EndpointCounts }) {
  const { tone, text } = describeEndpointCounts(of);
  if (tone === "good" || tone === "") return <span class={`nowrap ${tone || "soft"}`}>{text}</span>;
  return <Badge tone={tone}>{text}</Badge>;
}

/** `of` is the load divided by the capacity; null shows nothing. */
export function Load({ of }: { of: number | null }) {
  return of === null ? null : <Bar part={of} tone={loadTone(of)} />;
}
