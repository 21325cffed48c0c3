// SPDX-License-Identifier: Apache-2.0
/**
 * The record editor: a form that adds records to a zone, or changes an RRset ("set"). If another
 * writer has changed the set meanwhile, it shows both versions and offers to overwrite or merge.
 */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { RecordRow } from "../../../features/zones/schemas.ts";
import { errorToRefusal, Refusal } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { Form } from "../parts/form.tsx";
import { countText } from "../parts/words.ts";
import {
  addRecords,
  buildSetSearch,
  Conflict,
  isSameSet,
  replaceSet,
  rrsetToText,
} from "./changes.ts";
import {
  checkSerialNotOlder,
  type Draft,
  mergeRrsetChanges,
  type Reading,
  readDraft,
  rrsetToDraft,
  type Wanted,
} from "./draft.ts";
import { Head, Values } from "./fields.tsx";
import { Data, Versions } from "./lines.tsx";
import { secondsText } from "./names.ts";
import { createBlankRecordValue, isSingle } from "./types.ts";

const TYPING_MS = 250;

interface EditorProps {
  readonly zone: string;
  readonly defaultTtl: number;
  /** The set to change. Without it, records are added and the form stays open for more. */
  readonly set?: RecordRow;
  readonly close: () => void;
}

export function Editor({ zone, defaultTtl, set, close }: EditorProps) {
  const [draft, setDraft] = useState<Draft>(() =>
    set
      ? rrsetToDraft(set, zone)
      : { name: "", type: "A", ttl: "", values: [createBlankRecordValue()] },
  );
  const edit = (change: (current: Draft) => Partial<Draft>): void =>
    setDraft((current) => ({ ...current, ...change(current) }));

  /**
   * `base` is the set that the draft started from. After a conflict, `theirs` is the other writer's
   * version of it.
   */
  const [base, setBase] = useState(set ?? null);
  const [theirs, setTheirs] = useState<RecordRow | null>(null);
  const { box, focusName } = useKeys(set ? null : close);

  const reading = readDraft(draft, zone);
  const { wanted } = reading;
  // The set that saving replaces; null when records are only added.
  const from = theirs ?? base;
  // Name and type are unchanged. Otherwise the records are added to another set, and `from` is
  // deleted.
  const isInPlace = from !== null && isSameSet(from, wanted);
  // The records that the typed name and type have already, if the draft is added to them.
  const present = useExistingSet(zone, isInPlace ? null : wanted);
  const targetSet = isInPlace ? from : present;
  // The TTL that applies if the field is left empty.
  const usualTtl = targetSet?.data.length ? targetSet.ttl : defaultTtl;
  const ttl = wanted.ttl ?? usualTtl;

  const save = async (): Promise<void> => {
    const errors = [...reading.errors, ...(base ? checkSerialNotOlder(base, draft, wanted) : [])];
    if (errors.length > 0) throw new Refusal({ detail: UNCHANGED, errors });

    try {
      if (!isInPlace) await addRecords(zone, wanted, { defaultTtl, from });
      else
        await replaceSet(zone, `Changed ${rrsetToText(from)}`, {
          before: from,
          after: { ...wanted, ttl },
        });
    } catch (error) {
      if (error instanceof Conflict) return setTheirs(error.theirs);
      throw mapErrorsToFields(errorToRefusal(error), reading);
    }

    if (set) return close();
    edit(() => ({ name: "", values: [createBlankRecordValue()] }));
    focusName();
  };

  const combine = (): void => {
    setDraft(rrsetToDraft(mergeRrsetChanges(base!, wanted, theirs!), zone));
    setBase(theirs);
    setTheirs(null);
    focusName();
  };

  // Merging needs an unchanged type that allows several records. Their set must still exist, and
  // only then has a tag.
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

/**
 * Makes Enter submit the form, even in a text area. `onEscape` is for a form outside a dialog,
 * which also gets the focus at first.
 */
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

function useExistingSet(zone: string, wanted: Wanted | null): RecordRow | undefined {
  const call = wanted?.name && wanted.type ? buildSetSearch(zone, wanted) : null;
  const [requested, setRequested] = useState<typeof call>(null);
  useEffect(() => {
    const timer = setTimeout(() => setRequested(call), TYPING_MS);
    return () => clearTimeout(timer);
  }, [call?.path]);
  const { data, isOutdated } = useDocument(requested, Infinity);
  return requested?.path === call?.path && !isOutdated ? data?.[0] : undefined;
}

function Preview(props: { wanted: Wanted; ttl: number; present: RecordRow | undefined }) {
  const { wanted, ttl, present } = props;
  const existingCount = isSingle(wanted.type) ? 0 : (present?.data.length ?? 0);
  return (
    <section class="rec-preview" aria-label="Will be served">
      <span class="soft">Will be served as</span>
      <code>
        <strong>{wanted.name || "…"}</strong> {ttl} {wanted.type}
      </code>
      <Data set={wanted} />
      {existingCount > 0 && (
        <p class="hint">
          This adds to {countText(existingCount, `${wanted.type} record`)} that the name has.
          {ttl !== present!.ttl &&
            ` The new TTL replaces ${secondsText(present!.ttl)} for all of them.`}
        </p>
      )}
    </section>
  );
}

const UNCHANGED = "Nothing was changed.";

/**
 * Turns the API's error about a field into a sentence. The API leaves out the subject when that is
 * the field.
 */
function errorToSentence(detail: string): string {
  // "is too long" becomes "This is too long", and "not a name" becomes "This is not a name". A
  // first word of plain letters is capitalised.
  const text = detail
    .replace(/^(?=(is|has|must|does|cannot) )/, "This ")
    .replace(/^(?=not )/, "This is ")
    .replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
  return text.endsWith(".") ? text : `${text}.`;
}

/**
 * Renames the fields in a refusal to those of this form. If some error fits no field, the refusal
 * is returned unchanged.
 */
function mapErrorsToFields(refusal: Refusal, { fields }: Reading): Refusal {
  const { status, message } = refusal;
  // A missing right is shown at the name.
  const apiErrors = status === 403 ? [{ field: "name", detail: message }] : refusal.errors;
  const errors = apiErrors.flatMap(({ field, detail }) => {
    // `changes.0.data.2` gives the part "data" and the index 2. `fields` has the form field of each
    // record that was sent.
    const [, part, index = 0] =
      /^(?:changes\.\d+\.)?(name|type|ttl|data)(?:\.(\d+))?$/.exec(field) ?? [];
    const formField = part === "data" ? fields[Number(index)] : part;
    return formField === undefined ? [] : { field: formField, detail: errorToSentence(detail) };
  });

  const isPlaced = errors.length > 0 && errors.length === apiErrors.length;
  return isPlaced ? new Refusal({ detail: UNCHANGED, status, errors }) : refusal;
}
