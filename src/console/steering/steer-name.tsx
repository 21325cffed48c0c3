// SPDX-License-Identifier: Apache-2.0
/** The dialog that steers a name in one step: its form, its zone if there is none yet, and the review. */
import { useState } from "preact/hooks";
import type { NameRequest, NameResult } from "../../features/resources/name-documents.ts";
import { NeedsAdmin } from "../cluster/common.tsx";
import { go } from "../data/address.ts";
import { useCaller, useMay } from "../data/caller.ts";
import { Refusal, refusalOf } from "../data/client.ts";
import { openDialog, tell } from "../parts/dialog.tsx";
import { Check, Field, Form, Switch, useAction, type Values } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { bareName } from "../parts/words.ts";
import { addZone, NameServers, primaryOf } from "../zones/create.tsx";
import { absentText, asciiName, doubtAbout, nameIn } from "../zones/words.ts";
import { ConfirmForm } from "./edit.tsx";
import { useIds } from "./frame.tsx";
import { NameSummary, WhoGoesWhere } from "./name-preview.tsx";
import {
  type AddressRow,
  AddressRows,
  atFields,
  createUndo,
  dropEmptyRows,
  makeStep,
  NO_ADDRESS,
  PoolField,
  type Step,
  tryStep,
} from "./step.tsx";

const PATH = ["steered-names"];

/** `zone`: names are relative to it. */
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

interface Tried {
  readonly body: NameRequest;
  /** Null if no zone has the name. */
  readonly result: NameResult | null;
  readonly needsForce: boolean;
}

const toStep = (body: NameRequest): Step => ({ method: "POST", path: PATH, body });

async function tryName(body: NameRequest): Promise<Tried> {
  return { body, ...(await tryStep<NameResult>(toStep(body))) };
}

function SteerName({ zone, close }: { zone: string | undefined; close: () => void }) {
  const [tried, setTried] = useState<Tried | null>(null);
  const back = () => setTried(null);
  const preview = (body: NameRequest): Promise<void> =>
    tryName(body).then(setTried, (error) => {
      if (refusalOf(error).status !== 404) throw atFields(refusalOf(error));
      setTried({ body, result: null, needsForce: false });
    });
  const save = async ({ body, needsForce }: Tried): Promise<void> => {
    const data = await makeStep<NameResult>(toStep(body), needsForce);
    close();
    tell(`${bareName(data.name)} is steered.${absentText(data.absent)}`, createUndo(data));
    go(["overview"], { policy: data.policy });
  };
  return (
    <>
      {/* It stays, so that nothing that was typed is lost. */}
      <div hidden={tried !== null}>
        <NameForm zone={zone} onSubmit={preview} close={close} />
      </div>
      {tried?.result === null && (
        <ZoneForm name={tried.body.name} back={back} onMade={() => preview(tried.body)} />
      )}
      {tried?.result && (
        <ConfirmForm
          subject={tried}
          details={<WhoGoesWhere result={tried.result} />}
          onCancel={back}
          onSubmit={() => save(tried)}
        >
          <NameSummary result={tried.result} needsForce={tried.needsForce} />
          <OfferedPools
            pools={tried.result.offeredPools ?? []}
            share={(pool) => preview({ name: tried.body.name, pool: `pool:${pool}` })}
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
    const detail = doubtAbout(name);
    if (detail !== "") throw atFields(new Refusal({ detail, errors: [{ field: "name", detail }] }));
    const whole = zone === undefined ? asciiName(name) : nameIn(zone, name);
    if (pool !== undefined) return onSubmit({ name: whole, pool });

    const addresses = dropEmptyRows(rows);
    setRows(addresses);
    return onSubmit({ name: whole, addresses: [...addresses], ...(probe.trim() && { probe }) });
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
    const body = primaryOf(values);
    if (!`.${name}`.toLowerCase().endsWith(`.${bareName(body.zone)}`.toLowerCase())) {
      const errors = [{ field: "zone", detail: `Write ${name}, or a domain that it ends with.` }];
      throw new Refusal({ detail: "Nothing was created.", errors });
    }
    await addZone(body);
    // The zone is there now, so this form must not be sent again.
    await props.onMade().catch((error) => {
      props.back();
      tell(refusalOf(error).message);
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
