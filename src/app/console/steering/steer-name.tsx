// SPDX-License-Identifier: Apache-2.0
/**
 * The dialog "Steer a name", which sets up steering for a name with a single request. It shows a
 * form for the name and its addresses, then a form to create the zone if there is none, and then
 * the review of a dry run.
 */

import { useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { NameRequest, NameResult } from "../../../state/documents/schema-steered-name.ts";
import { NeedsAdmin } from "../cluster/common.tsx";
import { navigateTo } from "../data/address.ts";
import { useCaller, useMay } from "../data/caller.ts";
import { errorToRefusal, Refusal } from "../data/client.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Check, Field, Form, Switch, useAction, type Values } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { bareName } from "../parts/words.ts";
import { addZone, buildPrimaryZoneBody, NameServers } from "../zones/create.tsx";
import { asciiName, checkTypedName, qualifyTypedName } from "../zones/words.ts";
import { ConfirmForm } from "./edit.tsx";
import { useIds } from "./frame.tsx";
import { NameSummary, WhoGoesWhere } from "./name-preview.tsx";
import {
  type AddressRow,
  AddressRows,
  commitStep,
  dropEmptyRows,
  moveMessageToFields,
  NO_ADDRESS,
  PoolField,
  type Tried,
  tryStep,
} from "./step.tsx";

/** If `zone` is given, the typed name is relative to it. */
export function SteerButton({ zone }: { zone?: string }) {
  if (!useMay()("steerName")) return null;
  const content = (close: () => void) => <SteerName zone={zone} close={close} />;
  return (
    <button
      type="button"
      class="primary"
      onClick={() => openDialog({ title: "Steer a name", isWide: true, content })}
    >
      Steer a name
    </button>
  );
}

interface Previewed {
  readonly name: string;
  /** The dry run; null if no zone contains the name. */
  readonly tried: Tried<NameResult> | null;
  /** Repeats the dry run, after the zone has been created. */
  readonly again: () => Promise<void>;
}

function SteerName({ zone, close }: { zone: string | undefined; close: () => void }) {
  // Null while the form is shown. Otherwise the review is shown, or the form for a zone if `tried`
  // is null.
  const [shown, setShown] = useState<Previewed | null>(null);
  const back = () => setShown(null);

  const preview = async (body: NameRequest): Promise<void> => {
    // 404 means that no zone contains the name.
    const tried = await tryStep((query) => apiCall("steerName", { query, body })).catch((error) => {
      if (errorToRefusal(error).status !== 404) throw moveMessageToFields(errorToRefusal(error));
      return null;
    });
    setShown({ name: body.name, tried, again: () => preview(body) });
  };

  const save = async (tried: Tried<NameResult>): Promise<void> => {
    const { policy } = await commitStep(
      tried,
      close,
      ({ name }) => `${bareName(name)} is steered.`,
    );
    navigateTo(["overview"], { policy });
  };

  const tried = shown?.tried;
  return (
    <>
      {/* The form stays mounted, so that going back keeps what was typed. */}
      <div hidden={shown !== null}>
        <NameForm zone={zone} onSubmit={preview} close={close} />
      </div>
      {shown && !tried && <ZoneForm name={shown.name} back={back} onMade={shown.again} />}
      {shown && tried && (
        <ConfirmForm
          subject={tried}
          details={<WhoGoesWhere result={tried.result} />}
          onCancel={back}
          onSubmit={() => save(tried)}
        >
          <NameSummary result={tried.result} needsForce={tried.needsForce} />
          <OfferedPools
            pools={tried.result.offeredPools ?? []}
            share={(pool) => preview({ name: shown.name, pool: `pool:${pool}` })}
          />
        </ConfirmForm>
      )}
    </>
  );
}

const SOURCES = [
  { value: "addresses", title: "New addresses" },
  { value: "pool", title: "Machines of another name" },
];

function NameForm(props: {
  zone: string | undefined;
  onSubmit: (body: NameRequest) => Promise<void>;
  close: () => void;
}) {
  const { zone, onSubmit, close } = props;
  const [rows, setRows] = useState<readonly AddressRow[]>([NO_ADDRESS, NO_ADDRESS]);
  const [source, setSource] = useState("addresses");
  const hasPools = useIds("pools").length > 0;

  const submit = ({ name = "", probe = "", pool }: Values): Promise<void> => {
    const detail = checkTypedName(name);
    if (detail !== "")
      throw moveMessageToFields(new Refusal({ detail, errors: [{ field: "name", detail }] }));

    const fullName = zone === undefined ? asciiName(name) : qualifyTypedName(zone, name);
    // The field `pool` exists only if the user has chosen the machines of another name.
    if (pool !== undefined) return onSubmit({ name: fullName, pool });

    const addresses = dropEmptyRows(rows);
    setRows(addresses);
    return onSubmit({ name: fullName, addresses: [...addresses], ...(probe.trim() && { probe }) });
  };
  return (
    <Form submit="Preview" onCancel={close} onSubmit={submit}>
      <p class="soft">Each client gets the nearest of these addresses that works.</p>
      <Field
        label="Name"
        name="name"
        placeholder={zone === undefined ? "www.example.org" : "www"}
        hint={zone !== undefined && `In ${bareName(zone)}; @ is the zone itself.`}
        isRequired
      />
      {hasPools && (
        <div>
          <Switch label="Served by" choices={SOURCES} value={source} onChoose={setSource} />
        </div>
      )}
      {source === "pool" ? (
        <PoolField hint="A pool, or a steered name for its pool. Both names share its probes and drains." />
      ) : (
        <>
          <AddressRows rows={rows} onChange={setRows} />
          <ProbeField />
        </>
      )}
    </Form>
  );
}

function ProbeField() {
  if (useCaller().role !== "admin") return <NeedsAdmin what="Probes" />;
  return (
    <Field
      label="Path to probe"
      name="probe"
      placeholder="/health"
      hint="For another port or scheme: http://:8080/health, https:///health or tcp://:443. Without a probe, an address that fails stays in the answers."
    />
  );
}

function OfferedPools(props: { pools: readonly string[]; share: (pool: string) => Promise<void> }) {
  const { run, error } = useAction();
  if (props.pools.length === 0) return null;
  return (
    <Notice>
      {props.pools.map((pool) => (
        <p key={pool}>
          The pool {pool} has these addresses already.{" "}
          <button type="button" class="small" onClick={() => run(() => props.share(pool))}>
            Share the pool {pool}
          </button>
        </p>
      ))}
      <Problem error={error} />
    </Notice>
  );
}

function ZoneForm(props: { name: string; back: () => void; onMade: () => Promise<void> }) {
  const name = bareName(props.name);
  const labels = name.split(".");
  const create = async (values: Values): Promise<void> => {
    const body = buildPrimaryZoneBody(values);
    // The zone must contain the name. The leading dots make this compare whole labels.
    if (!`.${name}`.toLowerCase().endsWith(`.${bareName(body.zone)}`.toLowerCase())) {
      const errors = [{ field: "zone", detail: `Write ${name}, or a domain that it ends with.` }];
      throw new Refusal({ detail: "Nothing was created.", errors });
    }

    await addZone(body);
    // The zone exists by now, so this form is left even if the preview fails.
    await props.onMade().catch((error) => {
      props.back();
      showMessage(errorToRefusal(error).message);
    });
  };
  return (
    <Form submit="Create zone and preview" cancel="Back" onCancel={props.back} onSubmit={create}>
      <p>
        <strong>This server has no zone for {name}.</strong> Create its zone here. If the domain has
        records elsewhere, import it under Zones instead.
      </p>
      <Field
        label="Zone"
        name="zone"
        initial={labels.slice(labels.length > 2 ? 1 : 0).join(".")}
        isRequired
      />
      <NameServers />
      <Check name="dnssec" label="Sign it with DNSSEC" />
    </Form>
  );
}
