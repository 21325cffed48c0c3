// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Audit log", which lists each change made on this server and its author. The filters are
 * applied by the server, because it keeps far more entries than the browser can hold.
 */

import { useMemo, useRef } from "preact/hooks";
import { apiCall, type QueryOf } from "../../../base/common/api.ts";
import { nameWithFollower } from "../../../base/common/follower-text.ts";
import type { AuditDocument as Entry } from "../../../state/documents/documents.ts";
import { useQuery } from "../data/address.ts";
import { Search, Select, Switch } from "../parts/form.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { countText } from "../parts/words.ts";
import { clockText, Days, type Line } from "./days.tsx";
import {
  describeAuditEntry,
  groupRepeatedEntries,
  hasFailed,
  resultText,
  valueLines,
} from "./deeds.ts";
import { useLog } from "./log.ts";

type AuditQuery = QueryOf<"listAudit">;

const ENTRIES_PER_REQUEST = 200;
/** The values of an entry's `from` that are no network address. */
const LOCAL_ORIGINS = ["control socket", "command line"];

const RESULTS = [
  { value: "", title: "All" },
  { value: "failed", title: "Failed only" },
];

export function Audit() {
  const [find, setFind] = useQuery("find");
  const [who, setWho] = useQuery("who");
  const [result, setResult] = useQuery("result");
  // Empty if no filter is set. As the `key` of the list, it resets the list when a filter changes.
  const filter = find + who + result;
  const log = useLog<Entry, AuditQuery>({
    buildCall: (query) => apiCall("listAudit", { query }),
    filter: { find, who, result: result as AuditQuery["result"] },
    limit: ENTRIES_PER_REQUEST,
    keyOf: ({ id }) => id!,
    after: ({ id }) => ({ after: id }),
    before: ({ id }) => ({ before: id, limit: ENTRIES_PER_REQUEST }),
  });

  const rows = useMemo(() => groupRepeatedEntries(log.data ?? []), [log.data]);

  // Remembers every user seen so far, so that filtering by one user does not remove the others from
  // the list. `add` returns the set itself. The user "" stands for no filter.
  const seenUsers = useRef(new Set<string>()).current.add(who);
  for (const entry of log.data ?? []) seenUsers.add(entry.who);
  const choices = [...seenUsers.add("")]
    .sort()
    .map((value) => ({ value, title: value || "Everybody" }));

  return (
    <>
      <div class="row activity-filters">
        <Search label="Search the audit log" value={find} onSearch={setFind} />
        <Select label="Who" choices={choices} value={who} onChoose={setWho} />
        <Switch label="Result" choices={RESULTS} value={result} onChoose={setResult} />
      </div>
      <Await of={log}>
        {() => (
          <Days
            key={filter}
            rows={rows}
            lineOf={describeEntries}
            log={log}
            empty={
              filter === "" ? "Nobody has made a change on this server yet." : "No entry matches."
            }
            end="This server keeps no older entries. Each server of a cluster has its own."
          />
        )}
      </Await>
    </>
  );
}

/** Builds the row for a group of repeated entries. `entries` are newest first. */
function describeEntries(entries: readonly Entry[]): Line {
  const [entry] = entries as readonly [Entry];
  const { at, who, from, follower, detail, parameters } = entry;
  const title = describeAuditEntry(entry);
  const origin = LOCAL_ORIGINS.includes(from) ? `on the ${from}` : `from ${from}`;

  return {
    /**
     * The oldest entry gives the key, which so stays the same when newer entries join the group.
     */
    key: entries.at(-1)!.id!,
    at,
    tone: hasFailed(entry) ? "bad" : "",
    state: resultText(entry),
    title,
    text: [entries.length > 1 && countText(entries.length, "time"), detail || parameters["reason"]]
      .filter(Boolean)
      .join(" · "),
    aside: nameWithFollower(`${who} ${origin}`.trim(), follower),
    content: () => (
      <Table
        label={title}
        columns={COLUMNS}
        rows={entries}
        keyOf={({ id }) => id!}
        empty=""
        pageSize={20}
      />
    ),
  };
}

const COLUMNS: readonly Column<Entry>[] = [
  { title: "Time", cell: ({ at }) => clockText(at) },
  { title: "Who", kind: "name", cell: ({ who, from }) => (who === "" ? from : `${who}, ${from}`) },
  { title: "Parameters", kind: "long", cell: (entry) => <Parameters of={entry} /> },
  {
    title: "Result",
    kind: "long",
    cell: (entry) => `${resultText(entry)} (${entry.status})${entry.detail && `: ${entry.detail}`}`,
  },
];

function Parameters({ of: { parameters } }: { of: Entry }) {
  const nonEmpty = Object.entries(parameters).filter(([, value]) => value !== "");
  if (nonEmpty.length === 0) return <span class="soft">none</span>;
  return (
    <dl class="activity-parameters">
      {nonEmpty.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{valueLines(value).join("\n")}</dd>
        </div>
      ))}
    </dl>
  );
}
