// SPDX-License-Identifier: Apache-2.0
/**
 * Shows how a steering resource is defined, and whether that definition comes from the
 * configuration file or from the API. It also has the buttons that create, edit, delete and reset
 * resources, and the page "Differences from the files". A resource's `source` is its origin (see
 * `ORIGINS`), and `problem` is why a change of it is stored but not served. A "staged" id is that
 * of a version in a rollout, which cannot be edited.
 */
import { apiCall } from "../../../base/common/api.ts";
import { isStagedId } from "../../../base/common/staged-id.ts";
import type { ResourceDocument } from "../../../state/documents/schema-resources.ts";
import { NeedsAdmin } from "../cluster/common.tsx";
import { href } from "../data/address.ts";
import { useCaller, useMay } from "../data/caller.ts";
import { errorToRefusal } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { showMessage } from "../parts/dialog.tsx";
import type { Values } from "../parts/form.tsx";
import { Card, Empty, Notice, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Pager, Table, useCursor } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import { shorten } from "../parts/words.ts";
import { valueText, withValueAtPath } from "./difference.ts";
import { reviewChange } from "./edit.tsx";
import { openResourceEditor } from "./editor.tsx";
import { RARE_POLL_MS, steeringTabLink } from "./frame.tsx";
import { buildResourceRead, KIND_WORDS, type Kind, readResource } from "./trial.ts";
import { yamlText } from "./yaml.ts";

interface ResourceRef {
  readonly kind: Kind;
  readonly id: string;
}

/**
 * Changing probes needs the role admin, because a probe can read from any service that the server
 * reaches.
 */
function useMayChange(kind: Kind): boolean {
  const { role } = useCaller();
  return useMay()("changeResources") && (kind !== "probes" || role === "admin");
}

/**
 * Reads the current version of a resource and passes it to `use`, because the last poll may be out
 * of date.
 */
function withCurrentResource(
  { kind, id }: ResourceRef,
  use: (before: ResourceDocument) => void,
): void {
  readResource(kind, id).then(use, (error) => showMessage(errorToRefusal(error).message));
}

/** `given` holds initial values of the fields, such as the pool on whose page the button is. */
export function NewButton({ kind, given }: { kind: Kind; given?: Values }) {
  if (!useMayChange(kind)) return null;
  const isPrimary = !["probes", "maps", "policies"].includes(kind) && given === undefined;
  return (
    <button
      type="button"
      class={isPrimary ? "primary" : ""}
      onClick={() => openResourceEditor(kind, null, given)}
    >
      New {KIND_WORDS[kind]}
    </button>
  );
}

export function EditButton({ isSmall, ...resource }: ResourceRef & { isSmall?: boolean }) {
  const { kind, id } = resource;
  if (!useMayChange(kind) || isStagedId(id)) return null;
  return (
    <button
      type="button"
      class={isSmall ? "small" : "primary"}
      aria-label={`Edit ${KIND_WORDS[kind]} ${id}`}
      onClick={() => withCurrentResource(resource, (before) => openResourceEditor(kind, before))}
    >
      Edit
    </button>
  );
}

/** `leaveTo` is the address to go to afterwards, if the button is on the resource's own page. */
export function DeleteButton({ leaveTo, ...resource }: ResourceRef & { leaveTo?: string }) {
  const { kind, id } = resource;
  if (!useMayChange(kind) || isStagedId(id)) return null;

  const title = `Delete ${KIND_WORDS[kind]} ${id}`;
  const leave = () => leaveTo !== undefined && location.assign(leaveTo);
  const review = (before: ResourceDocument) =>
    reviewChange(title, { kind, id, before, value: null }, leave);

  return (
    <button
      type="button"
      class={leaveTo ? "" : "small"}
      aria-label={title}
      onClick={() => withCurrentResource(resource, review)}
    >
      {leaveTo ? `Delete ${KIND_WORDS[kind]}` : "Delete"}
    </button>
  );
}

function ResetButton({ of: before }: { of: ResourceDocument }) {
  const [kind, id] = [before.kind as Kind, before.id];
  // Only a change by API can be reset, whether it is served or has a `problem`. A held resource
  // needs no reset: it follows the files again once the change that needs it ends.
  if (!useMayChange(kind) || (before.source !== "api" && !before.problem)) return null;
  const title = `Reset to the files: ${KIND_WORDS[kind]} ${id}`;
  const review = () => reviewChange(title, { kind, id, before, value: null, reset: true });
  return (
    <button type="button" class="small" aria-label={title} onClick={review}>
      Reset to the files
    </button>
  );
}

const ORIGINS: Readonly<Record<ResourceDocument["source"], readonly [string, string]>> = {
  file: ["file", "As defined in the configuration file."],
  api: [
    "API",
    "Made or changed at run time. It applies until the configuration file overrides it.",
  ],
  held: [
    "held",
    "The configuration file has removed or changed it. This version stays, because a change at run time needs it.",
  ],
};

function Origin({ of: { source, problem } }: { of: ResourceDocument }) {
  if (problem) return <Badge tone="warn">not served</Badge>;
  return <Badge tone={source === "held" ? "warn" : ""}>{ORIGINS[source][0]}</Badge>;
}

export function Definition({ kind, id }: ResourceRef) {
  const isStaged = isStagedId(id);
  // A pool is polled less often, because its document contains all its endpoints.
  const everyMs = kind === "pools" ? 4 * RARE_POLL_MS : RARE_POLL_MS;
  const resource = useDocument(isStaged ? null : buildResourceRead(kind, id), everyMs);

  if (isStaged) {
    return (
      <Notice>
        <p>
          This version belongs to the revision that is being{" "}
          <a href={href(["cluster", "rollout"])}>rolled out</a>, and cannot be edited.
        </p>
      </Notice>
    );
  }

  return (
    <Card title="Definition" actions={resource.data && <ResetButton of={resource.data} />}>
      <Await of={resource}>
        {(definition) => (
          <>
            <p class="soft">
              <Origin of={definition} /> {definition.problem ?? ORIGINS[definition.source][1]}
            </p>
            <pre>
              {yamlText(withValueAtPath(definition.value, ["endpoints"], undefined)) || "{}"}
            </pre>
          </>
        )}
      </Await>
    </Card>
  );
}

const PAGE_SIZE = 20;

/**
 * Polls one page of the resources of a kind. With `changed`, only those that differ from the files.
 */
function useResources(kind: Kind, changed: boolean) {
  const { cursor, pager } = useCursor(kind);
  const call = apiCall("listResources", { query: { kind, changed, limit: PAGE_SIZE, cursor } });
  const list = useDocument(call, RARE_POLL_MS);
  return { list, pages: pager(list.answer?.next ?? "") };
}

function ResourceTable(props: { label: string; kind: Kind; changed: boolean; empty: string }) {
  const { label, kind, changed, empty } = props;
  const { list, pages } = useResources(kind, changed);
  const settingsCell = ({ value, problem }: ResourceDocument) => (
    <>
      {value === null && !problem && "deleted"}
      {value !== null && <code>{shorten(valueText(value), 200)}</code>}
      {problem && <p class="warn">{problem}</p>}
    </>
  );
  const actionsCell = (resource: ResourceDocument) => (
    <>
      <ResetButton of={resource} />
      {!changed && <EditButton kind={kind} id={resource.id} isSmall />}
      {!changed && <DeleteButton kind={kind} id={resource.id} />}
    </>
  );

  return (
    <Await of={list}>
      {(rows) => (
        <div>
          <Table
            label={label}
            rows={rows}
            empty={empty}
            keyOf={({ id, zone }) => `${id} ${zone}`}
            toneOf={({ problem, source }) => (problem || source === "held" ? "warn" : "")}
            columns={[
              {
                title: "Name",
                kind: "name",
                cell: ({ id }) => <span class="steering-id">{id}</span>,
              },
              { title: "Settings", kind: "long", cell: settingsCell },
              { title: "From", cell: (resource) => <Origin of={resource} /> },
              { title: "Actions", kind: "actions", cell: actionsCell },
            ]}
          />
          <Pager {...pages} />
        </div>
      )}
    </Await>
  );
}

/** A card that lists all probes or all maps, which have no pages of their own. */
export function ResourceCard(props: { title: string; kind: Kind; empty: string }) {
  const { title, kind, empty } = props;
  // The user may change steering in general, but not this kind. That happens only for probes.
  const lacksRole = useMayChange("pools") !== useMayChange(kind);
  return (
    <Card title={title} actions={<NewButton kind={kind} />}>
      <ResourceTable label={title} kind={kind} empty={empty} changed={false} />
      {lacksRole && <NeedsAdmin what="Changes of probes" />}
    </Card>
  );
}

const TITLES: Readonly<Record<Kind, string>> = {
  policies: "Policies",
  pools: "Pools",
  endpoints: "Endpoints",
  pops: "POPs",
  probes: "Probes",
  maps: "Maps",
  names: "Steered names",
};

function ChangedCard({ kind }: { kind: Kind }) {
  const { data, error } = useResources(kind, true).list;
  if (!data?.length && error === null) return null;
  return (
    <Card title={TITLES[kind]}>
      <ResourceTable label={TITLES[kind]} kind={kind} changed empty="There are no more." />
    </Card>
  );
}

export function Changes() {
  const firstChanged = useDocument(
    apiCall("listResources", { query: { changed: true, limit: 1 } }),
    RARE_POLL_MS,
  );
  const kinds = Object.keys(TITLES) as Kind[];
  return (
    <View
      title="Differences from the files"
      up={{ ...steeringTabLink("Policies"), title: "Steering" }}
    >
      <Await of={firstChanged}>
        {({ length }) =>
          length === 0 ? (
            <Empty>Steering does not differ from the configuration files.</Empty>
          ) : (
            <>
              <p class="soft">
                Made, changed or deleted at run time. Each change counts until the files say
                something else about the same resource.
              </p>
              {kinds.map((kind) => (
                <ChangedCard key={kind} kind={kind} />
              ))}
            </>
          )
        }
      </Await>
    </View>
  );
}
