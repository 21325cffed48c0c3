// SPDX-License-Identifier: Apache-2.0
/**
 * Buttons and dialogs that add, replace, delete or drain a machine, each with a single request. A
 * machine is an IP address, and comprises the endpoints with that address in all pools.
 */

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { MachineResult } from "../../../features/resources/machine-documents.ts";
import type { EndpointStatus } from "../../../state/documents/documents.ts";
import { useMay } from "../data/caller.ts";
import { errorToRefusal } from "../data/client.ts";
import { openDialog } from "../parts/dialog.tsx";
import { Form, useAction, type Values } from "../parts/form.tsx";
import { Card, Empty } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { openForceDialog } from "../preview/force.tsx";
import { ImpactView } from "../preview/impact.tsx";
import { ConfirmForm } from "./edit.tsx";
import { steeringTabLink } from "./frame.tsx";
import {
  type AddressRow,
  AddressRows,
  commitStep,
  dropEmptyRows,
  moveMessageToFields,
  NO_ADDRESS,
  PoolField,
  type Step,
  type Tried,
  tryStep,
} from "./step.tsx";
import { describeResource, TriedProbes, Warnings } from "./trial-view.tsx";

interface AddProps {
  readonly title?: string;
  /** The pool or POP on whose page the button is. */
  readonly given?: { readonly pool?: string; readonly pop?: string } | undefined;
}

export function AddMachineButton({ title = "Add a machine", given = {} }: AddProps) {
  if (!useMay()("addMachine")) return null;

  // Builds the request (a "step"). On a pool's page the form has no field for the pool, so the
  // default applies. The prefix `pool:` tells a pool from a steered name.
  const toStep =
    (addresses: readonly AddressRow[], { pool = `pool:${given.pool}` }: Values): MachineStep =>
    (query) =>
      apiCall("addMachine", { query, body: { pool, addresses } });
  const content = (close: () => void) => (
    <MachineForm first={{ address: "", place: given.pop ?? "" }} toStep={toStep} close={close}>
      <p class="soft">A city without a POP gets one.</p>
      {given.pool === undefined && <PoolField hint="A pool, or a steered name for its pool." />}
    </MachineForm>
  );
  return (
    <button type="button" onClick={() => openDialog({ title, isWide: true, content })}>
      {title}
    </button>
  );
}

export function MachineCard({ of, isWritten }: { of: EndpointStatus; isWritten: boolean }) {
  const may = useMay();
  const addresses = [of.v4, of.v6].flatMap((address) => address ?? []);
  if (addresses.length === 0 || !may("drain")) return null;

  const actionButton = (verb: string, address: string, open: (address: string) => void) => (
    <button
      type="button"
      class="small"
      aria-label={`${verb} machine ${address}`}
      onClick={() => open(address)}
    >
      {verb} machine…
    </button>
  );
  return (
    <Card title="Machine">
      <p class="soft">These act on all endpoints with the address, in every pool.</p>
      {addresses.map((address) => (
        <div key={address} class="row">
          <span class="mono">{address}</span>
          {actionButton("Drain", address, openForceDialog)}
          {isWritten && may("replaceMachine") && actionButton("Replace", address, openReplacement)}
          {isWritten && may("removeMachine") && actionButton("Delete", address, openRemoval)}
        </div>
      ))}
    </Card>
  );
}

/** After a replacement or deletion, the endpoint of the current page no longer exists. */
const leavePage = (): void => location.assign(steeringTabLink("Endpoints").href);

function openReplacement(oldAddress: string): void {
  const toStep =
    (addresses: readonly AddressRow[]): MachineStep =>
    (query) =>
      apiCall("replaceMachine", { params: { address: oldAddress }, query, body: { addresses } });
  const hint = "If you leave it empty, the POP stays.";
  const content = (close: () => void) => (
    <MachineForm first={NO_ADDRESS} hint={hint} toStep={toStep} close={close} onDone={leavePage}>
      <p class="soft">The new machine gets the settings of the old one, but not its drain.</p>
    </MachineForm>
  );
  openDialog({ title: `Replace machine ${oldAddress}`, isWide: true, content });
}

function openRemoval(address: string): void {
  const content = (close: () => void) => <Removal address={address} close={close} />;
  openDialog({ title: `Delete machine ${address}`, isWide: true, content });
}

type TriedMachine = Tried<MachineResult>;
type MachineStep = Step<MachineResult>;

interface DialogCallbacks {
  readonly close: () => void;
  readonly onDone?: () => void;
}

interface MachineFormProps extends DialogCallbacks {
  readonly first: AddressRow;
  readonly hint?: string;
  readonly toStep: (addresses: readonly AddressRow[], values: Values) => MachineStep;
  readonly children: ComponentChildren;
}

function MachineForm({ first, hint, toStep, children, ...callbacks }: MachineFormProps) {
  const [rows, setRows] = useState<readonly AddressRow[]>([first]);
  const [tried, setTried] = useState<TriedMachine | null>(null);
  const preview = (values: Values): Promise<void> => {
    const addresses = dropEmptyRows(rows);
    setRows(addresses);
    return tryStep(toStep(addresses, values)).then(setTried, (error) => {
      throw moveMessageToFields(errorToRefusal(error));
    });
  };
  return (
    <>
      {/* The form stays mounted, so that going back keeps what was typed. */}
      <div hidden={tried !== null}>
        <Form submit="Preview" onCancel={callbacks.close} onSubmit={preview}>
          {children}
          <AddressRows rows={rows} onChange={setRows} {...(hint && { hint })} />
        </Form>
      </div>
      {tried && <Review tried={tried} back={() => setTried(null)} {...callbacks} />}
    </>
  );
}

function Removal({ address, close }: { address: string; close: () => void }) {
  const { run, error } = useAction();
  const [tried, setTried] = useState<TriedMachine | null>(null);
  const step: MachineStep = (query) => apiCall("removeMachine", { params: { address }, query });
  useEffect(() => run(async () => setTried(await tryStep(step))), []);

  if (tried !== null) return <Review tried={tried} back={close} close={close} onDone={leavePage} />;
  if (error !== null) return <Problem error={error} />;
  return (
    <Empty>
      <span class="loading">Trying the change…</span>
    </Empty>
  );
}

/**
 * Shows the dry run, and makes the change. `back` is `close` itself if there is no form to go back
 * to.
 */
function Review({
  tried,
  back,
  close,
  onDone,
}: DialogCallbacks & { tried: TriedMachine; back: () => void }) {
  const { step, result, needsForce } = tried;
  const save = async (): Promise<void> => {
    await commitStep(tried, close, (outcome) => describeChanges(outcome, "Added", "Deleted"));
    onDone?.();
  };
  return (
    <ConfirmForm
      subject={tried}
      cancel={back === close ? "Cancel" : "Back"}
      isDeletion={step({ force: false }).method === "DELETE"}
      onCancel={back}
      onSubmit={save}
    >
      <p>
        <strong>{describeChanges(result, "This adds", "This deletes")}</strong>
      </p>
      {result.addresses.map(({ address, pop, place, isProposed }) => (
        <p key={address}>
          {address} is at {pop} ({place}).{" "}
          {isProposed && <span class="warn">That place is proposed from the address.</span>}
        </p>
      ))}
      <TriedProbes probes={result.probes} />
      <Warnings warnings={result.warnings} needsForce={needsForce} />
      <ImpactView impact={result.impact} />
    </ConfirmForm>
  );
}

/**
 * Lists the affected resources after the verbs `added` and `deleted`, such as "Added endpoint
 * www/fra1."
 */
function describeChanges({ resources }: MachineResult, added: string, deleted: string): string {
  const byVerb = Map.groupBy(resources, ({ value }) => (value === null ? deleted : added));
  return Array.from(
    byVerb,
    ([verb, group]) => `${verb} ${group.map(describeResource).join(", ")}.`,
  ).join(" ");
}
