// SPDX-License-Identifier: Apache-2.0
/**
 * The dialog that imports a zone from a file or pasted text. A dry run first shows what will be
 * served (import-preview.tsx). The server detects the format and converts it. If the zone exists,
 * only the differences are applied.
 */

import { useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import {
  NEW_RECORDS_MAX,
  NEW_ZONE_BODY_MAX,
  zoneFileToRequestFields,
} from "../../../base/common/new-zone.ts";
import { errorToRefusal, Refusal, request } from "../data/client.ts";
import { openDialog } from "../parts/dialog.tsx";
import { Check, Field, Form, useAction, type Values } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { capitalised, countText, numberText, shorten } from "../parts/words.ts";
import { readTypedZoneName } from "./create.tsx";
import { Preview, type Trial } from "./import-preview.tsx";
import { asciiName, splitWords } from "./words.ts";

/** The most characters that the text field shows. A browser needs seconds to lay out more. */
const EDITED_MAX = 100_000;
const ERRORS_SHOWN = 10;

const TOO_LARGE = `The API takes ${NEW_ZONE_BODY_MAX / 2 ** 20} MiB and ${numberText(NEW_RECORDS_MAX)} records for a new zone. Put this file on the server, and name it in the section zones of azimuth.yaml; or create the zone as a secondary of its present server.`;

export function openImportDialog(): void {
  openDialog({
    title: "Import a zone",
    isWide: true,
    content: (close) => <Import close={close} />,
  });
}

/** The text of a zone file, with the name of the file unless it was pasted. */
type ZoneFile = ReturnType<typeof zoneFileToRequestFields> & { readonly name?: string };

async function tryImport({ name = "", ...file }: ZoneFile, values: Values): Promise<Trial> {
  if (file.text.trim() === "") throw new Error("Choose a zone file, or paste its text.");

  const nameservers = splitWords(values["nameservers"]).map(asciiName);
  const body = {
    ...file,
    nameservers,
    dropSignatures: Boolean(values["dropSignatures"]),
    acceptDifferences: Boolean(values["acceptDifferences"]),
  };
  const typed = readTypedZoneName(values) || undefined;
  if (new Blob([JSON.stringify({ ...body, typed })]).size > NEW_ZONE_BODY_MAX)
    throw new Error(TOO_LARGE);

  // If neither the form nor the text names the zone, the server replies with 400, and the file name
  // is tried: `db.example.org` and `example.org.zone` give `example.org`.
  const zoneFromFileName = asciiName(
    name.replace(/^db\.|\.(zone|db|txt|dns|hosts|json|ya?ml)$/gi, ""),
  );
  return await dryRun(body, typed)
    .catch((error) => {
      const { status, errors } = errorToRefusal(error);
      const isNameless = !typed && status === 400 && errors[0]?.field === "zone";
      if (isNameless && zoneFromFileName.includes(".")) return dryRun(body, zoneFromFileName);
      throw error;
    })
    .catch((error) => {
      throw quoteFaultyLines(errorToRefusal(error), file.text);
    });
}

/**
 * Tries to create the zone, or else to import into the existing one. Without `zone` the server
 * takes the name from the file.
 */
async function dryRun(body: Trial["body"], zone: string | undefined): Promise<Trial> {
  const query = { dryRun: true };
  try {
    const { data } = await request(apiCall("createZone", { query, body: { ...body, zone } }));
    return { body, created: data };
  } catch (error) {
    const { status, reasons } = errorToRefusal(error);
    if (status !== 409) throw error;
    // The first reason of the conflict is the name of the existing zone.
    const call = apiCall("importRecords", { params: { zone: zone ?? reasons[0]! }, query, body });
    return { body, changed: (await request(call)).data };
  }
}

/**
 * Adds the text of its line to each error in the zone file, because the text field has no line
 * numbers.
 */
function quoteFaultyLines(refusal: Refusal, text: string): Refusal {
  const textErrors = refusal.errors.filter(({ field }) => field === "text");
  const otherErrors = refusal.errors.filter(({ field }) => field !== "text");
  if (textErrors.length === 0) return refusal;
  if (textErrors.some(({ code }) => code === "too-many-records"))
    return new Refusal({ detail: TOO_LARGE });

  if (textErrors.some(({ code }) => code === "has-differences")) {
    const reasons = textErrors.map(({ detail }) => detail);
    return new Refusal({ detail: "The import changes answers.", code: "has-differences", reasons });
  }

  // A file without line feeds may end its lines with carriage returns.
  const lines = text.split(text.includes("\n") ? "\n" : "\r");
  const reasons = textErrors.slice(0, ERRORS_SHOWN).map(({ detail, code, line }) => {
    if (code === "has-signatures") return "It has DNSSEC signatures.";
    if (line === undefined) return detail;

    const content = lines[line - 1]?.trim() ?? "";
    return capitalised(detail) + (content && ` — “${shorten(content, 100)}”`);
  });

  const more = textErrors.length > ERRORS_SHOWN ? ` These are the first ${ERRORS_SHOWN}.` : "";
  const isSigned = textErrors.some(({ code }) => code === "has-signatures");
  return new Refusal({
    detail: `The zone file has errors.${more}`,
    ...(isSigned && { code: "has-signatures" }),
    reasons,
    errors: otherErrors,
  });
}

function Import({ close }: { close: () => void }) {
  const [file, setFile] = useState<ZoneFile>({ text: "" });
  // The server has refused the file for its DNSSEC signatures, so the form offers to drop them.
  const [isSigned, setSigned] = useState(false);
  // The text whose differences the server has listed. They cannot be accepted for another one.
  const [differingText, setDifferingText] = useState<string | null>(null);
  const [trial, setTrial] = useState<Trial | null>(null);

  const preview = async (values: Values): Promise<void> => {
    try {
      setTrial(await tryImport(file, values));
    } catch (error) {
      const { code } = errorToRefusal(error);
      if (code === "has-signatures") setSigned(true);
      if (code === "has-differences") setDifferingText(file.text);
      throw error;
    }
  };

  return (
    <>
      {/* The form stays mounted, so that going back keeps what was typed. */}
      <div hidden={trial !== null}>
        <Form submit="Preview" onCancel={close} onSubmit={preview}>
          <Source file={file} take={setFile} />
          <Field
            label="Name"
            name="zone"
            hint="If empty, the name in the file. A zone that exists gets only the differences."
          />
          <Field
            label="Name servers"
            name="nameservers"
            placeholder="ns1.example.net, ns2.example.net"
            hint="They replace those of the previous provider. May be left empty."
          />
          {isSigned && (
            <Notice tone="warn">
              <p>
                This zone is signed, and its signatures cannot be imported. While its parent has a
                DS, validating resolvers reject it without them: import its keys with{" "}
                <code>azimuth dnssec import</code>, or have the DS removed, before you move the
                delegation.
              </p>
              <Check name="dropSignatures" label="Import it without signatures and keys" />
            </Notice>
          )}
          {differingText === file.text && (
            <Check name="acceptDifferences" label="Accept the differences" />
          )}
        </Form>
      </div>
      {trial && <Preview trial={trial} back={() => setTrial(null)} close={close} />}
    </>
  );
}

function Source({ file, take }: { file: ZoneFile; take: (file: ZoneFile) => void }) {
  const { run, error } = useAction();
  const { text } = file;

  const read = async (chosen: File | undefined): Promise<void> => {
    if (chosen === undefined) return;
    take({ text: "" });
    // The limit is doubled, because a file in UTF-16 has two octets for each character.
    if (chosen.size > 2 * NEW_ZONE_BODY_MAX) throw new Error(TOO_LARGE);
    const octets = new Uint8Array(await chosen.arrayBuffer());
    try {
      take({ ...zoneFileToRequestFields(octets), name: chosen.name });
    } catch (thrown) {
      throw new Error(`The file cannot be read: ${errorToRefusal(thrown).message}.`);
    }
  };

  return (
    <>
      <label class="zones-file">
        <span>Choose a file</span>
        <input
          type="file"
          onChange={({ currentTarget: { files } }) => run(() => read(files?.[0]))}
        />
      </label>
      <Problem error={error} />
      {text.length > EDITED_MAX ? (
        <p class="row">
          {countText(text.split("\n").length - 1, "line")} are read, too many to edit here.
          <button type="button" class="small" onClick={() => take({ text: "" })}>
            Clear
          </button>
        </p>
      ) : (
        <Field
          label="Or paste its text"
          name="text"
          rows={10}
          value={text}
          onInput={(typed) => take({ text: typed })}
          hint="A zone file, the output of dig AXFR, or an export of Route 53, Cloudflare, Azure, Google, GoDaddy, DNSimple, PowerDNS, octoDNS or tinydns."
        />
      )}
    </>
  );
}
