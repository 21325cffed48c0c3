// SPDX-License-Identifier: Apache-2.0
/** The dialog that steers a name in one step: its form, its zone if there is none yet, and the review. */
import { useState } from "preact/hooks";
import type { NameRequest, NameResult } from "../../features/resources/name-documents.ts";
import { NeedsAdmin } from "../cluster/common.tsx";
import { go } from "../data/address.ts";
import { useCaller, useMay } from "../data/caller.ts";
import { apiPath, Refusal, refusalOf, request } from "../data/client.ts";
import { change } from "../data/documents.ts";
import { openDialog, tell } from "../parts/dialog.tsx";
import { Check, Field, Form, type Values } from "../parts/form.tsx";
import { bareName } from "../parts/words.ts";
import { addZone, NameServers, primaryOf } from "../zones/create.tsx";
import { absentText, asciiName, doubtAbout, nameIn } from "../zones/words.ts";
import { ConfirmForm } from "./edit.tsx";
import { useIds } from "./frame.tsx";
import { NameSummary, WhoGoesWhere } from "./name-preview.tsx";
import { RowList } from "./row-list.tsx";
import { withForceIfNeeded } from "./trial.ts";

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

function tryName(body: NameRequest): Promise<Tried> {
  return withForceIfNeeded(async (force) => {
    const path = apiPath(PATH, { dryRun: true, force });
    const { data } = await request<NameResult>("POST", path, { body });
    return { body, result: data, needsForce: force };
  });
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
    const path = apiPath(PATH, { force: needsForce });
    const { data } = await change<NameResult>("POST", path, { body });
    const undo = () => change("POST", apiPath(["changes", data.change!, "undo"]));
    close();
    tell(
      `${bareName(data.name)} is steered.${absentText(data.absent)}`,
      data.change ? undo : undefined,
    );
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
        </ConfirmForm>
      )}
    </>
  );
}

/** The message of the server repeats its first error, and has the remedy of the command line. */
function atFields(refusal: Refusal): Refusal {
  if (refusal.errors[0]?.detail !== refusal.message) return refusal;
  const errors = refusal.errors.map(({ field, detail }) => {
    return { field, detail: detail.replace(/, as in \S+@\w+\.$|: change its addresses .*/, ".") };
  });
  const reasons = errors.map(({ detail }) => detail);
  return new Refusal({ detail: "Correct the marked fields.", reasons, errors });
}

const NO_ADDRESS = { address: "", place: "" };

function NameForm(props: {
  zone: string | undefined;
  onSubmit: (body: NameRequest) => Promise<void>;
  close: () => void;
}) {
  const { zone, onSubmit, close } = props;
  const [rows, setRows] = useState<readonly (typeof NO_ADDRESS)[]>([NO_ADDRESS, NO_ADDRESS]);
  const pops = useIds("pops");
  const isAdmin = useCaller().role === "admin";
  const submit = ({ name = "", probe = "" }: Values): Promise<void> => {
    const detail = doubtAbout(name);
    if (detail !== "") throw atFields(new Refusal({ detail, errors: [{ field: "name", detail }] }));
    // Errors name the rows by their numbers in the request.
    const addresses = rows.filter(({ address, place }) => (address + place).trim() !== "");
    setRows(addresses);
    const whole = zone === undefined ? asciiName(name) : nameIn(zone, name);
    return onSubmit({ name: whole, addresses, ...(probe.trim() && { probe }) });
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
      <RowList
        noun="address"
        rows={rows}
        least={1}
        empty={NO_ADDRESS}
        onChange={setRows}
        hint="A place is a city, an airport code or a POP. If you leave it empty, it is proposed from the address."
        fields={(i) => ({
          address: {
            label: `Address ${i + 1}`,
            name: `addresses.${i}.address`,
            placeholder: "IPv4 or IPv6",
            isRequired: i === 0,
          },
          place: {
            label: `Place ${i + 1}`,
            name: `addresses.${i}.place`,
            placeholder: i % 2 === 0 ? "such as Frankfurt" : "such as IAD",
            suggestions: pops,
          },
        })}
      />
      {isAdmin ? (
        <Field
          label="Path to probe"
          name="probe"
          placeholder="/health"
          hint="For another port or scheme: http://:8080/health, https:///health or tcp://:443. Without a probe, an address that fails stays in the answers."
        />
      ) : (
        <NeedsAdmin what="Probes" />
      )}
    </Form>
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
