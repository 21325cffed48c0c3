// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Steered names" of a zone. It lists the names that policies answer, with dialogs to
 * assign, change and remove a policy, and the targets of the zone's ALIAS records.
 */

import { apiCall } from "../../../base/common/api.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import type { ResourceDocument } from "../../../state/documents/schema-resources.ts";
import { href, useQuery } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { Refusal } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { openDialog } from "../parts/dialog.tsx";
import { Check, Field, Search, useAction, type Values } from "../parts/form.tsx";
import { Card } from "../parts/layout.tsx";
import { Await, Problem } from "../parts/problem.tsx";
import { type Column, Pager, Table, useCursor } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import { bareName, countText, type Tone } from "../parts/words.ts";
import { ChangeForm, readResource, reviewChange } from "../steering/edit.tsx";
import { SteerButton } from "../steering/steer-name.tsx";
import { type Steered, withoutTypes, withSteering } from "./steered-value.ts";
import { qualifyTypedName, splitWords } from "./words.ts";

type Alias = NonNullable<ZoneStatus["aliases"]>[number];

const PAGE_SIZE = 50;

export function SteeredTab({ zone }: { zone: ZoneStatus }) {
  const may = useMay();
  const [find, setFind] = useQuery("find");
  const { cursor, pager } = useCursor(find);
  const call = apiCall("listZoneSteeredNames", {
    params: { zone: zone.zone },
    query: { find, cursor, limit: PAGE_SIZE },
  });
  const names = useDocument(call, 15_000);
  const { run, error } = useAction();
  const mayChange = may("changeResources");
  const count = zone.steeredCount ?? 0;

  const actions = (
    <>
      {(count > 10 || find !== "") && (
        <Search label="Find a name or policy" value={find} onSearch={setFind} />
      )}
      {mayChange && (
        <button type="button" onClick={() => openForm(zone.zone, null, null)}>
          Use a policy
        </button>
      )}
      <SteerButton zone={zone.zone} />
    </>
  );

  const columns: (Column<Steered> | false)[] = [
    { title: "Name", kind: "name", cell: ({ owner }) => bareName(owner) },
    { title: "Types", cell: ({ types }) => types.join(", ") },
    { title: "Policy", cell: ({ policy }) => <PolicyLink policy={policy} /> },
    may("explain") && {
      title: "Actions",
      kind: "actions",
      cell: (row) => <RowActions zone={zone.zone} row={row} run={mayChange && run} />,
    },
  ];
  const noNamesText =
    "No name of this zone is steered. A steered name is answered by a policy, which picks the endpoints for each client.";

  return (
    <>
      {zone.aliases?.some(hasProblem) && <Aliases aliases={zone.aliases} />}
      <Card
        title={count === 0 ? "Steered names" : countText(count, "steered name")}
        actions={actions}
      >
        <Problem error={error} />
        <Await of={names}>
          {(rows) => (
            <div>
              <Table
                label="Steered names"
                columns={columns}
                rows={rows}
                keyOf={({ owner, types }) => `${owner} ${types}`}
                empty={find === "" ? noNamesText : "No name matches."}
              />
              <Pager {...pager(names.answer!.next)} />
            </div>
          )}
        </Await>
      </Card>
      {zone.aliases?.some(hasProblem) === false && <Aliases aliases={zone.aliases} />}
    </>
  );
}

function PolicyLink({ policy }: { policy: string }) {
  if (!useMay()("listPolicies")) return <>{policy}</>;
  return <a href={href(["steering", "policies", policy])}>{policy}</a>;
}

interface RowProps {
  readonly zone: string;
  readonly row: Steered;
  /** Runs an action and shows its error. False if the user may not change steering. */
  readonly run: false | ((work: () => Promise<unknown>) => void);
}

function RowActions({ zone, row, run }: RowProps) {
  const { owner, types } = row;
  const name = bareName(owner);

  // The steering of a name may have several rows. Only the types of this row are removed.
  const remove = async (): Promise<void> => {
    const before = await readResource("names", owner);
    const value = withoutTypes(before.value, types);
    reviewChange(`Stop steering ${name}`, { kind: "names", id: owner, before, value });
  };
  const edit = async () => openForm(zone, row, await readResource("names", owner));
  // A wildcard is explained by a name that it matches.
  const question = { name: name.replace(/^\*/, "any"), type: types[0] };

  return (
    <>
      <a
        class="button small"
        href={href(["steering", "explain"], question)}
        aria-label={`Explain ${name}`}
      >
        Explain
      </a>
      {run && (
        <>
          <button type="button" class="small" aria-label={`Edit ${name}`} onClick={() => run(edit)}>
            Edit
          </button>
          <button
            type="button"
            class="small"
            aria-label={`Remove ${name}`}
            onClick={() => run(remove)}
          >
            Remove
          </button>
        </>
      )}
    </>
  );
}

/**
 * `row` is the row to edit, and `before` all steering of its name. Both are null for a new entry.
 */
function openForm(zone: string, row: Steered | null, before: ResourceDocument | null): void {
  openDialog({
    title: row === null ? "Steer a name by a policy" : `Edit ${bareName(row.owner)}`,
    isWide: true,
    content: (close) => <NameForm zone={zone} row={row} before={before} close={close} />,
  });
}

interface NameFormProps {
  readonly zone: string;
  readonly row: Steered | null;
  readonly before: ResourceDocument | null;
  readonly close: () => void;
}

/** Reads the steering of a name, which may exist already for other types. Null if there is none. */
async function readExistingSteering(id: string): Promise<ResourceDocument | null> {
  return readResource("names", id).catch((error) => {
    if (error instanceof Refusal && [400, 404].includes(error.status)) return null;
    throw error;
  });
}

function NameForm({ zone, row, before: seen, close }: NameFormProps) {
  const policies = useDocument(apiCall("listPolicies"), Number.POSITIVE_INFINITY);

  const editOf = async (values: Values) => {
    const id = row?.owner ?? qualifyTypedName(zone, values["id"]!);
    const before = seen ?? (await readExistingSteering(id));
    const types = splitWords(values["types"]!.toUpperCase());
    const otherTypes = withoutTypes(before?.value ?? null, row?.types ?? []);
    const value = withSteering(otherTypes, { policy: values["policy"]!, types });
    return { kind: "names", id, before, value, replace: Boolean(values["replace"]) } as const;
  };

  return (
    <ChangeForm close={close} editOf={editOf}>
      {row === null && (
        <Field
          label="Name"
          name="id"
          placeholder="www"
          hint={`In ${bareName(zone)}; @ is the zone itself.`}
          isRequired
        />
      )}
      <Field
        label="Policy"
        name="policy"
        initial={row?.policy ?? ""}
        suggestions={policies.data?.map(({ policy }) => policy) ?? []}
        hint={policies.data?.length === 0 && "There is no policy yet. Create one under Steering."}
        isRequired
      />
      <Field label="Types" name="types" initial={row?.types.join(", ") ?? "A, AAAA"} isRequired />
      <Check name="replace" label="Delete the records of this name that conflict with steering" />
    </ChangeForm>
  );
}

/** The order of the keys is the sort order, worst first. */
const TONES: Readonly<Record<Alias["state"], Tone>> = {
  failed: "bad",
  stale: "warn",
  waiting: "warn",
  ok: "good",
};

const hasProblem = ({ state }: Alias): boolean => state !== "ok";

function answerCell({ policy, regions }: Alias) {
  if (policy !== null) return <PolicyLink policy={policy} />;
  const distinctAddresses = [...new Set(regions.flatMap(({ addresses }) => addresses))];
  const more = distinctAddresses.length > 4 ? ` and ${distinctAddresses.length - 4} more` : "";
  return distinctAddresses.length === 0 ? (
    <span class="soft">no address</span>
  ) : (
    distinctAddresses.slice(0, 4).join(", ") + more
  );
}

function Aliases({ aliases }: { aliases: readonly Alias[] }) {
  const rank = ({ state }: Alias) => Object.keys(TONES).indexOf(state);
  const columns: Column<Alias>[] = [
    { title: "Target", kind: "name", cell: ({ target }) => bareName(target) },
    { title: "Type", cell: ({ type }) => type },
    { title: "State", cell: ({ state }) => <Badge tone={TONES[state]}>{state}</Badge> },
    { title: "Answer", kind: "long", cell: answerCell },
    { title: "Notes", kind: "long", cell: ({ notes }) => notes.join("; ") || null },
  ];
  return (
    <Card title="Targets of ALIAS records">
      <Table
        label="Targets of ALIAS records"
        columns={columns}
        rows={aliases.toSorted((a, b) => rank(a) - rank(b))}
        keyOf={(alias) => `${alias.target} ${alias.type} ${aliases.indexOf(alias)}`}
        toneOf={(alias) => (hasProblem(alias) ? TONES[alias.state] : "")}
        empty="Their targets are being looked up."
      />
    </Card>
  );
}
