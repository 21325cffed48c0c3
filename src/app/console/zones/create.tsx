// SPDX-License-Identifier: Apache-2.0
/**
 * The dialog that creates a zone: an empty primary zone, or a secondary. The dialogs for importing
 * a zone and steering a name reuse its requests and fields.
 */

import { useState } from "preact/hooks";
import { apiCall, type BodyOf } from "../../../base/common/api.ts";
import type { ResourceDocument } from "../../../features/zones/schemas.ts";
import { navigateTo } from "../data/address.ts";
import { Refusal } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Check, Field, Form, Switch, type Values } from "../parts/form.tsx";
import { absentText, bareName } from "../parts/words.ts";
import { asciiName, checkTypedName, parseZoneFinding, splitWords } from "./words.ts";

const ROLES = [
  { value: "primary", title: "Primary" },
  { value: "secondary", title: "Secondary" },
];

export function openCreateZoneDialog(): void {
  openDialog({ title: "New zone", content: (close) => <Create close={close} /> });
}

export async function createZone(body: BodyOf<"createZone">): Promise<void> {
  const { zone, role } = await addZone(body);
  navigateTo(["zones", bareName(zone), ...(role === "secondary" ? ["transfers"] : [])]);
}

export async function addZone(body: BodyOf<"createZone">): Promise<ResourceDocument> {
  const { data } = await sendApiChange(apiCall("createZone", { body }));

  const { zone, role, warnings = [] } = data;
  const name = zone === "." ? "The root zone" : bareName(zone);
  const done =
    role === "secondary" ? "is created, and is being transferred" : "is created and served";
  const [first, ...others] = warnings.map((line) => parseZoneFinding(line).text);
  const more = others.length > 0 ? ` (and ${others.length} more)` : "";
  const warning = first === undefined ? "" : ` Warning: ${first}${more}.`;
  // The message has no Undo button; the last argument keeps it open.
  showMessage(`${name} ${done}.${absentText(data)}${warning}`, undefined, warning !== "");
  return data;
}

export function readTypedZoneName({ zone = "" }: Values): string {
  const detail = checkTypedName(zone);
  if (detail === "") return asciiName(zone);
  throw new Refusal({ detail: "Nothing was created.", errors: [{ field: "zone", detail }] });
}

export function buildPrimaryZoneBody(values: Values) {
  const nameservers = splitWords(values["nameservers"]).map(asciiName);
  return {
    zone: readTypedZoneName(values),
    nameservers,
    settings: values["dnssec"] ? { dnssec: "on" } : {},
  };
}

function buildRequestBody(values: Values, isSecondary: boolean) {
  if (!isSecondary) return buildPrimaryZoneBody(values);
  const { zone, settings } = buildPrimaryZoneBody(values);
  const key = values["settings.key"]!.trim() || undefined;
  return {
    zone,
    settings: { primaries: splitWords(values["settings.primaries"]), key, ...settings },
  };
}

function Create({ close }: { close: () => void }) {
  const [role, setRole] = useState("primary");
  const isSecondary = role === "secondary";
  const create = async (values: Values): Promise<void> => {
    const body = buildRequestBody(values, isSecondary);
    if ("primaries" in body.settings && body.settings.primaries.length === 0)
      throw new Error("A secondary needs at least one primary.");
    await createZone(body);
    close();
  };
  return (
    <Form submit="Create zone" onCancel={close} onSubmit={create}>
      <Field label="Name" name="zone" placeholder="example.com" isRequired />
      <div class="row">
        <Switch label="Kind" choices={ROLES} value={role} onChoose={setRole} />
        <span class="hint">
          {isSecondary ? "Its records come from other servers." : "Its records are kept here."}
        </span>
      </div>
      {isSecondary ? <SecondaryFields /> : <NameServers />}
      <Check name="dnssec" label="Sign it with DNSSEC" />
    </Form>
  );
}

export function NameServers() {
  return (
    <Field
      label="Name servers"
      name="nameservers"
      placeholder="ns1.example.net, ns2.example.net"
      hint={
        <>
          For its NS records. May be left empty if the configuration has a <code>zoneTemplate</code>
          . Add address records for any that are inside this zone.
        </>
      }
    />
  );
}

function SecondaryFields() {
  return (
    <>
      <Field
        label="Primaries"
        name="settings.primaries"
        placeholder="192.0.2.53, 192.0.2.54:5353"
        hint="Addresses, or ids of remotes in the configuration."
        isRequired
      />
      <Field
        label="TSIG key"
        name="settings.key"
        hint="Optional: the id of a key in the configuration."
      />
    </>
  );
}
