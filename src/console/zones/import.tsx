// SPDX-License-Identifier: Apache-2.0
/** The dialog that imports a zone file: the text, a dry run that shows what will be served, and the zone. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { NEW_RECORDS_MAX, NEW_ZONE_BODY_MAX } from "../../base/new-zone.ts";
import type { ResourceDocument } from "../../features/zones/schemas.ts";
import { apiPath, Refusal, refusalOf, request } from "../data/client.ts";
import { openDialog } from "../parts/dialog.tsx";
import { Check, Field, Form, useAction, type Values } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { Badge } from "../parts/values.tsx";
import { bareName, countText, numberText, shorten } from "../parts/words.ts";
import { createZone, NameServers, zoneIn } from "./create.tsx";
import { asciiName, isSameName, wordsOf } from "./words.ts";
import {
  decodeZoneFile,
  fromJson,
  hasSignatures,
  hasSoa,
  repaired,
  zoneNameOf,
} from "./zone-text.ts";

/** A browser needs seconds to lay out a longer text in a field. Characters. */
const EDITED_MAX = 100_000;
const ERRORS_SHOWN = 10;

const TOO_LARGE = `The API takes ${NEW_ZONE_BODY_MAX / 2 ** 20} MiB and ${numberText(NEW_RECORDS_MAX)} records for a new zone. Put this file on the server, and name it in the section zones of azimuth.yaml; or create the zone as a secondary of its present server.`;

export function openImport(): void {
  openDialog({
    title: "Import a zone",
    isWide: true,
    content: (close) => <Import close={close} />,
  });
}

interface Trial {
  readonly body: object;
  readonly notes: readonly string[];
  readonly result: ResourceDocument;
}

async function tryImport(given: string, values: Values): Promise<Trial> {
  if (given.trim() === "") throw new Error("Choose a zone file, or paste its text.");
  const zone = zoneIn(values);
  const own = hasSoa(given) ? zoneNameOf(given) : "";
  if (own !== "" && !isSameName(own, zone)) {
    const errors = [{ field: "zone", detail: `The SOA of this file is that of ${own}.` }];
    throw new Refusal({ detail: "The file is for another zone.", errors });
  }
  const { text, notes } = repaired(given, zone);
  const nameservers = wordsOf(values["nameservers"]).map(asciiName);
  const body = { zone, text, nameservers, dropSignatures: Boolean(values["dropSignatures"]) };
  if (new Blob([JSON.stringify(body)]).size > NEW_ZONE_BODY_MAX) throw new Error(TOO_LARGE);
  try {
    const path = apiPath(["zones"], { dryRun: true });
    return { body, notes, result: (await request<ResourceDocument>("POST", path, { body })).data };
  } catch (error) {
    throw withLines(refusalOf(error), given);
  }
}

/** Each error with the text of its line, since a field shows no numbers. */
function withLines(refusal: Refusal, text: string): Refusal {
  const [ofText, others] = [true, false].map((is) =>
    refusal.errors.filter(({ field }) => (field === "text") === is),
  );
  if (ofText!.length === 0) return refusal;
  if (ofText!.some(({ detail }) => detail.includes(`${NEW_RECORDS_MAX} records`)))
    return new Refusal({ detail: TOO_LARGE });
  const lines = text.split("\n");
  const reasons = ofText!.slice(0, ERRORS_SHOWN).map(({ detail }) => {
    const line = lines[Number(/^line (\d+)/.exec(detail)?.[1]) - 1];
    const quoted = line === undefined ? "" : ` — “${shorten(line.trim(), 100)}”`;
    return `${detail.replace(/^line/, "Line").replace(/^has/, "It has")}${quoted}`;
  });
  const more = ofText!.length > ERRORS_SHOWN ? ` These are the first ${ERRORS_SHOWN}.` : "";
  return new Refusal({ detail: `The zone file has errors.${more}`, reasons, errors: others! });
}

function Import({ close }: { close: () => void }) {
  const [text, setText] = useState("");
  const [typedName, setName] = useState<string | null>(null);
  const [found, setFound] = useState({ name: "", isSigned: false, hasNs: true });
  const [trial, setTrial] = useState<Trial | null>(null);
  const take = (given: string, file = ""): void => {
    const name = zoneNameOf(given) || file.replace(/^db\.|\.(zone|db|txt|dns|hosts)$/gi, "");
    setText(given);
    setFound((last) => ({
      name: name || last.name,
      isSigned: hasSignatures(given),
      hasNs: given === "" || /\sNS\s/i.test(given),
    }));
  };
  const preview = async (values: Values): Promise<void> => {
    try {
      setTrial(await tryImport(fromJson(text), values));
    } catch (error) {
      // Its NS records may all be those of delegations.
      if (refusalOf(error).errors.some(({ field }) => field === "nameservers"))
        setFound((last) => ({ ...last, hasNs: false }));
      throw error;
    }
  };
  return (
    <>
      {/* It stays, so that nothing that was typed is lost. */}
      <div hidden={trial !== null}>
        <Form submit="Preview" onCancel={close} onSubmit={preview}>
          <Source text={text} take={take} />
          <Field
            label="Name"
            name="zone"
            value={typedName ?? found.name}
            onInput={setName}
            isRequired
          />
          {!found.hasNs && <NameServers when=", since the file has none" />}
          {found.isSigned && (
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
        </Form>
      </div>
      {trial && <Preview trial={trial} back={() => setTrial(null)} close={close} />}
    </>
  );
}

function Source({ text, take }: { text: string; take: (text: string, file?: string) => void }) {
  const { run, error } = useAction();
  const read = async (file: File | undefined): Promise<void> => {
    if (file === undefined) return;
    take("");
    // UTF-16 has two octets for a character, and a list of Route 53 many more.
    if (file.size > 4 * NEW_ZONE_BODY_MAX) throw new Error(TOO_LARGE);
    take(fromJson(decodeZoneFile(new Uint8Array(await file.arrayBuffer()))), file.name);
  };
  const typed = (given: string): void => {
    try {
      take(fromJson(given));
    } catch {
      // It may be half typed. The preview says what is wrong.
      take(given);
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
          <button type="button" class="small" onClick={() => take("")}>
            Clear
          </button>
        </p>
      ) : (
        <Field
          label="Or paste its text"
          name="text"
          rows={10}
          value={text}
          onInput={typed}
          hint="A zone file, the output of dig AXFR, or an export of PowerDNS, Cloudflare or Route 53."
        />
      )}
    </>
  );
}

function Preview({ trial, back, close }: { trial: Trial; back: () => void; close: () => void }) {
  const { zone, serial, contents, warnings = [] } = trial.result;
  const { records, types, lines } = contents!;
  const top = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => top.current!.focus(), []);
  const notes = [...trial.notes, ...warnings.map((one) => one.replace(/^line/, "Line"))];
  const create = () => createZone(trial.body).then(close);
  return (
    <Form submit="Import zone" cancel="Back" onCancel={back} onSubmit={create}>
      <p ref={top} class="zones-lead" tabIndex={-1}>
        <strong>{bareName(zone)}</strong> will be served with {countText(records, "record")} and
        serial {serial}.
      </p>
      <p class="row">
        {types.map((one) => (
          <Badge key={one.type}>
            {numberText(one.records)} {one.type}
          </Badge>
        ))}
      </p>
      {notes.length > 0 && (
        <Notice tone="warn">
          <ul>
            {notes.map((note) => (
              <li key={note}>{note}</li>
            ))}
          </ul>
        </Notice>
      )}
      <pre>{lines.join("\n")}</pre>
      <p class="hint">
        {records > lines.length && `These are the first ${lines.length}. `}
        If the NS records name your previous provider, change them after the import.
      </p>
    </Form>
  );
}
