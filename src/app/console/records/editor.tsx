// SPDX-License-Identifier: Apache-2.0
/** The form that adds records, or changes a set. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { RecordRow } from "../../../features/zones/schemas.ts";
import { Refusal, refusalOf } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { Form } from "../parts/form.tsx";
import { countText } from "../parts/words.ts";
import { addRecords, Conflict, isSameSet, replaceSet, setPath, setText } from "./changes.ts";
import {
  combined,
  type Draft,
  draftOf,
  olderSerial,
  type Reading,
  readDraft,
  type Wanted,
} from "./draft.ts";
import { Head, Values } from "./fields.tsx";
import { Data, Versions } from "./lines.tsx";
import { secondsText } from "./names.ts";
import { isSingle, newValue } from "./types.ts";

/** From the last key to the question whether the name has records. */
const TYPING_MS = 250;

interface EditorProps {
  readonly zone: string;
  readonly defaultTtl: number;
  /** Without it records are added, and the form stays for the next ones. */
  readonly set?: RecordRow;
  readonly close: () => void;
}

export function Editor({ zone, defaultTtl, set, close }: EditorProps) {
  const [draft, setDraft] = useState<Draft>(() =>
    set ? draftOf(set, zone) : { name: "", type: "A", ttl: "", values: [newValue()] },
  );
  const edit = (change: (now: Draft) => Partial<Draft>): void =>
    setDraft((now) => ({ ...now, ...change(now) }));
  /** What the draft was made from, and what another writer has made of that. */
  const [base, setBase] = useState(set ?? null);
  const [theirs, setTheirs] = useState<RecordRow | null>(null);
  const { box, focusName } = useKeys(set ? null : close);
  const reading = readDraft(draft, zone);
  const { wanted } = reading;
  const from = theirs ?? base;
  const isInPlace = from !== null && isSameSet(from, wanted);
  const present = usePresent(zone, isInPlace ? null : wanted);
  const own = isInPlace ? from : present;
  const usualTtl = own?.data.length ? own.ttl : defaultTtl;
  const ttl = wanted.ttl ?? usualTtl;
  const save = async (): Promise<void> => {
    const errors = [...reading.errors, ...(base ? olderSerial(base, draft, wanted) : [])];
    if (errors.length > 0) throw new Refusal({ detail: UNCHANGED, errors });
    try {
      if (!isInPlace) await addRecords(zone, wanted, { defaultTtl, from });
      else
        await replaceSet(zone, `Changed ${setText(from)}`, {
          before: from,
          after: { ...wanted, ttl },
        });
    } catch (error) {
      if (error instanceof Conflict) return setTheirs(error.theirs);
      throw atFields(refusalOf(error), reading);
    }
    if (set) return close();
    edit(() => ({ name: "", values: [newValue()] }));
    focusName();
  };
  const combine = (): void => {
    setDraft(draftOf(combined(base!, wanted, theirs!), zone));
    setBase(theirs);
    setTheirs(null);
    focusName();
  };
  const canCombine = base?.type === wanted.type && !isSingle(wanted.type) && theirs?.tag;
  const submit = theirs ? "Overwrite theirs" : set ? "Save" : "Add";
  return (
    <div ref={box} class={set ? "rec-editor" : "rec-editor rec-adding"}>
      <Form
        submit={submit}
        isDangerous={theirs !== null}
        onSubmit={save}
        onCancel={close}
        cancel={theirs ? "Keep theirs" : set ? "Cancel" : "Close"}
      >
        <Head draft={draft} edit={edit} usualTtl={secondsText(usualTtl)} />
        <Values draft={draft} edit={edit} />
        {theirs === null ? (
          <Preview wanted={wanted} ttl={ttl} present={present} />
        ) : (
          <Versions theirs={theirs} mine={{ ...wanted, ttl }}>
            {canCombine && reading.errors.length === 0 && (
              <button type="button" class="small" onClick={combine}>
                Combine both in the form
              </button>
            )}
          </Versions>
        )}
      </Form>
    </div>
  );
}

/** Enter sends the form, also from a field of several lines. `onEscape` is for a form outside a dialog. */
function useKeys(onEscape: (() => void) | null) {
  const box = useRef<HTMLDivElement>(null);
  const focusName = (): void => box.current?.querySelector("input")?.focus();
  useLayoutEffect(() => {
    if (onEscape !== null) focusName();
    box.current!.addEventListener("keydown", (event) => {
      if (event.key === "Escape") onEscape?.();
      const { target, key, isComposing } = event;
      if (key !== "Enter" || isComposing || !(target instanceof HTMLTextAreaElement)) return;
      event.preventDefault();
      target.form!.requestSubmit();
    });
  }, []);
  return { box, focusName };
}

/** The set to which the typed records would be added, once that is known. */
function usePresent(zone: string, wanted: Wanted | null): RecordRow | undefined {
  const path = wanted?.name && wanted.type ? setPath(zone, wanted) : null;
  const [asked, ask] = useState<string | null>(null);
  useEffect(() => {
    const timer = setTimeout(() => ask(path), TYPING_MS);
    return () => clearTimeout(timer);
  }, [path]);
  const { data, isOutdated } = useDocument<readonly RecordRow[]>(asked, Infinity);
  return asked === path && !isOutdated ? data?.[0] : undefined;
}

function Preview(props: { wanted: Wanted; ttl: number; present: RecordRow | undefined }) {
  const { wanted, ttl, present } = props;
  const others = isSingle(wanted.type) ? 0 : (present?.data.length ?? 0);
  return (
    <section class="rec-preview" aria-label="Will be served">
      <span class="soft">Will be served as</span>
      <code>
        <strong>{wanted.name || "…"}</strong> {ttl} {wanted.type}
      </code>
      <Data set={wanted} />
      {others > 0 && (
        <p class="hint">
          This adds to {countText(others, `${wanted.type} record`)} that the name has.
          {ttl !== present!.ttl &&
            ` The new TTL replaces ${secondsText(present!.ttl)} for all of them.`}
        </p>
      )}
    </section>
  );
}

const UNCHANGED = "Nothing was changed.";

/** The API leaves out the subject where that is the field. */
function sentence(detail: string): string {
  const text = detail
    .replace(/^(?=(is|has|must|does|cannot) )/, "This ")
    .replace(/^(?=not )/, "This is ")
    .replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
  return text.endsWith(".") ? text : `${text}.`;
}

/** The refusal of the API, with the names that the fields have in this form. */
function atFields(refusal: Refusal, { fields }: Reading): Refusal {
  const { status, message } = refusal;
  const named = status === 403 ? [{ field: "name", detail: message }] : refusal.errors;
  const errors = named.flatMap(({ field, detail }) => {
    const [, part, index = 0] =
      /^(?:changes\.\d+\.)?(name|type|ttl|data)(?:\.(\d+))?$/.exec(field) ?? [];
    const own = part === "data" ? fields[Number(index)] : part;
    return own === undefined ? [] : { field: own, detail: sentence(detail) };
  });
  const isPlaced = errors.length > 0 && errors.length === named.length;
  return isPlaced ? new Refusal({ detail: UNCHANGED, status, errors }) : refusal;
}
