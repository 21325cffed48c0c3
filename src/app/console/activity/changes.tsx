// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Changes of state", which lists the state transitions of POPs, endpoints, zones and so
 * on. Transitions with a common cause share one row; groups.ts forms those groups.
 */

import { useMemo } from "preact/hooks";
import { apiCall, type QueryOf } from "../../../base/common/api.ts";
import type { TransitionDocument as Change } from "../../../state/documents/documents.ts";
import { href, useQuery } from "../data/address.ts";
import { Search, Select, Switch } from "../parts/form.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import { countText } from "../parts/words.ts";
import { findSubjectPage, withLocalTimes } from "../troubles/words.ts";
import { clockText, Days, type Line } from "./days.tsx";
import {
  buildGroupHeadline,
  findChangeSubject,
  type Group,
  groupChangesByCause,
  hasWords,
  isProblem,
  NOUNS,
  stateText,
  subjectText,
  toneOfChange,
} from "./groups.ts";
import { LIMIT_MAX, useLog } from "./log.ts";

/**
 * Changes in the first request. They fill a screen, unless a start or a large failure caused most
 * of them.
 */
const FIRST_REQUEST_LIMIT = 500;

const KINDS = [
  { value: "", title: "All kinds" },
  ...Object.entries(NOUNS).map(([value, [, title]]) => ({ value, title })),
];
const SHOW_CHOICES = [
  { value: "", title: "All" },
  { value: "problems", title: "Problems only" },
];

export function Changes() {
  const [find, setFind] = useQuery("find");
  const [kind, setKind] = useQuery("kind");
  const [show, setShow] = useQuery("show");
  // Empty if no filter is set. As the `key` of the list, it resets the list when a filter changes.
  const filter = find + kind + show;
  const log = useLog<Change, QueryOf<"listTransitions">>({
    buildCall: (query) => apiCall("listTransitions", { query }),
    filter: {},
    // The filters run in the browser, so they need all changes that the server keeps.
    limit: filter === "" ? FIRST_REQUEST_LIMIT : LIMIT_MAX,
    keyOf: ({ sequence }) => String(sequence),
    // `after` builds the query for newer entries. A server that was killed loses its last entries
    // and reuses their sequence numbers. To detect that, the last known entry is requested again,
    // and `fits` compares it. If it differs, the log is read afresh.
    after: ({ sequence }) => ({ after: sequence - 1 }),
    fits: ({ sequence, atMs }, [first]) => first?.sequence === sequence && first.atMs === atMs,
    /** To get older entries, the whole log is read. */
    before: () => ({ limit: LIMIT_MAX }),
  });

  const groups = useMemo(() => groupChangesByCause(log.data ?? []), [log.data]);
  // "Problems only" and the search keep or drop whole groups. The kind filters the changes within
  // each group.
  const rows = groups
    .filter((group) => (show === "" || isProblem(group)) && (find === "" || hasWords(group, find)))
    .map((group) => (kind === "" ? group : group.filter((change) => change.kind === kind)))
    .filter(({ length }) => length > 0);

  return (
    <>
      <div class="row activity-filters">
        <Search label="Search the changes" value={find} onSearch={setFind} />
        <Select label="Kind" choices={KINDS} value={kind} onChoose={setKind} />
        <Switch label="Show" choices={SHOW_CHOICES} value={show} onChoose={setShow} />
      </div>
      <Await of={log}>
        {() => (
          <Days
            key={filter}
            rows={rows}
            lineOf={describeGroup}
            log={log}
            empty={filter === "" ? "There are no changes of state yet." : "No change matches."}
            end="This server keeps no older changes."
          />
        )}
      </Await>
    </>
  );
}

function describeGroup(group: Group): Line {
  const { sequence, at } = group[0]!;
  const { reason, ...headline } = buildGroupHeadline(group);
  return {
    ...headline,
    key: String(sequence),
    at,
    text: withLocalTimes(reason),
    aside: group.length > 1 ? countText(group.length, "change") : "",
    content: () => (
      <Table
        label={`Changes of ${headline.title}`}
        columns={COLUMNS}
        rows={group}
        keyOf={(change) => String(change.sequence)}
        empty=""
        pageSize={20}
      />
    ),
  };
}

const COLUMNS: readonly Column<Change>[] = [
  { title: "Time", cell: ({ at }) => clockText(at) },
  { title: "What", kind: "name", cell: (change) => <Subject change={change} /> },
  {
    title: "Change",
    cell: (change) => (
      <span class="nowrap">
        {change.from !== "" && `${stateText(change.kind, change.from)} → `}
        <Badge tone={toneOfChange(change)}>{stateText(change.kind, change.to)}</Badge>
      </span>
    ),
  },
  { title: "Why", kind: "long", cell: ({ reason }) => withLocalTimes(reason) },
];

function Subject({ change }: { change: Change }) {
  const { kind, id } = findChangeSubject(change);
  // The subject of a DNSSEC change is a zone if it ends in a dot.
  const isZoneSigning = kind === "dnssec" && id.endsWith(".");
  // The first argument is a kind of trouble: "signing" leads to the zone's DNSSEC tab, and "" to
  // the subject's usual page.
  const place = isZoneSigning
    ? findSubjectPage("signing", { kind: "zone", id })
    : findSubjectPage("", { kind, id });
  const text = subjectText(change);
  return place === null ? text : <a href={href(place.parts, place.query)}>{text}</a>;
}
