// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Sources" of the view Steering. It shows the state of the data that the server fetches
 * from outside: the lists of endpoints from discovery sources, and the addresses of ALIAS targets.
 */

import { apiCall } from "../../../base/common/api.ts";
import type { SourceStatus } from "../../../features/discovery/schemas.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { useQuery } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { sendApiChange, useDocument } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Form } from "../parts/form.tsx";
import { Card } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Ago, Badge } from "../parts/values.tsx";
import { countText, numberText, type Tone } from "../parts/words.ts";
import { Find, Links, PagedTable, RARE_POLL_MS } from "./frame.tsx";
import { TONE_RANKS } from "./words.ts";

type Alias = NonNullable<ZoneStatus["aliases"]>[number];
type State = SourceStatus["status"] | Alias["state"];

function toneOf(state: State): Tone {
  if (state === "ok") return "";
  // The other states are only warnings, because the last good result is still served.
  return state === "failed" ? "bad" : "warn";
}

function Condition({ state, since = null }: { state: State; since?: string | null }) {
  if (state === "ok") return <span class="good">ok</span>;
  return (
    <>
      <Badge tone={toneOf(state)}>{state}</Badge>{" "}
      <span class="hint">{since && <Ago at={since} />}</span>
    </>
  );
}

const renderNotes = (notes: readonly string[]) =>
  notes.filter((note) => note !== "").map((note) => <div key={note}>{note}</div>);

/**
 * The dialog that accepts a list that has shrunk suspiciously, and so removes the targets that were
 * held.
 */
function Accept({ id, close }: { id: string; close: () => void }) {
  const status = useDocument(apiCall("listSources")).data?.find((row) => row.source === id);

  const accept = async (): Promise<void> => {
    await sendApiChange(apiCall("acceptSource", { params: { source: id } }));
    close();
    showMessage(`The list of ${id} is accepted.`);
  };

  // `held` counts the targets that the source no longer lists, but that are still served.
  const { targets = 0, held = 0 } = status ?? {};
  return (
    <Form
      submit="Remove them"
      isDangerous
      isBlocked={held === 0}
      onCancel={close}
      onSubmit={accept}
    >
      <p>
        The source no longer lists {numberText(held)} of its {countText(targets, "target")}. They
        are still served, because a list that shrinks so much is often a fault.
      </p>
      <p>
        If they are really gone, remove them. They come back only when the source lists them again.
      </p>
    </Form>
  );
}

function AcceptButton({ of: { source, held } }: { of: SourceStatus }) {
  if (!useMay()("acceptSource") || held === 0) return null;
  const title = `Accept the list of ${source}`;
  const open = () =>
    openDialog({ title, content: (close) => <Accept id={source} close={close} /> });
  return (
    <button type="button" class="small" aria-label={title} onClick={open}>
      Accept
    </button>
  );
}

const SOURCE_COLUMNS: readonly Column<SourceStatus>[] = [
  { title: "Source", kind: "name", cell: ({ source }) => source },
  { title: "Kind", cell: ({ kind }) => kind },
  { title: "State", cell: ({ status, since }) => <Condition state={status} since={since} /> },
  {
    title: "Targets",
    kind: "number",
    cell: ({ targets, held }) => numberText(targets) + (held ? `, ${numberText(held)} held` : ""),
  },
  { title: "Pools", cell: ({ pools }) => <Links kind="pools" ids={pools} /> },
  { title: "Changed", cell: ({ changedAt }) => changedAt && <Ago at={changedAt} /> },
  {
    title: "Notes",
    kind: "long",
    cell: ({ reason, warnings }) => renderNotes([reason, ...warnings]),
  },
  { title: "Actions", kind: "actions", cell: (status) => <AcceptButton of={status} /> },
];

const ALIAS_COLUMNS: readonly Column<Alias>[] = [
  { title: "Target", kind: "name", cell: ({ target }) => target },
  { title: "Type", cell: ({ type }) => type },
  { title: "State", cell: ({ state }) => <Condition state={state} /> },
  {
    title: "Addresses",
    kind: "number",
    cell: ({ regions }) => new Set(regions.flatMap(({ addresses }) => addresses)).size,
  },
  { title: "Notes", kind: "long", cell: ({ notes }) => renderNotes(notes) },
];

export function Sources() {
  const [find] = useQuery("find");
  const sources = useDocument(apiCall("listSources"));
  // One alias is enough to know whether their card is needed.
  const aliases = useDocument(apiCall("listAliasTargets", { query: { limit: 1 } }), RARE_POLL_MS);
  const rank = ({ status }: SourceStatus): number => TONE_RANKS[toneOf(status)];
  return (
    <>
      <Card title="Sources of endpoints">
        <Await of={sources}>
          {(rows) => (
            <Table
              label="Sources of endpoints"
              rows={rows.toSorted((a, b) => rank(a) - rank(b))}
              columns={SOURCE_COLUMNS}
              keyOf={({ source }) => source}
              toneOf={({ status }) => toneOf(status)}
              empty="There are no sources. They are defined in the configuration file."
            />
          )}
        </Await>
      </Card>
      {Boolean(aliases.data?.length) && (
        <Card title="Targets of ALIAS records" actions={<Find label="Find a target" />}>
          <PagedTable<Alias>
            label="Targets of ALIAS records"
            buildCall={(page) => apiCall("listAliasTargets", { query: { find, ...page } })}
            columns={() => ALIAS_COLUMNS}
            keyOf={({ target, type }) => `${target} ${type}`}
            toneOf={({ state }) => toneOf(state)}
            empty="No target matches."
          />
        </Card>
      )}
    </>
  );
}
