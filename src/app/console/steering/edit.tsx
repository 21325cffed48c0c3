// SPDX-License-Identifier: Apache-2.0
/**
 * The dialog steps that every change of a steering resource goes through: a dry run (a "trial"),
 * its review, confirmation, and then a message with a button to undo it.
 */
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ResultDocument } from "../../../state/documents/schema-resources.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Check, Form, type FormProps, Switch, useAction, type Values } from "../parts/form.tsx";
import { Empty, Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { absentText } from "../parts/words.ts";
import { createUndo } from "./step.tsx";
import { commitTrial, KIND_WORDS, type ResourceEdit, type Trial, tryEdit } from "./trial.ts";
import { changesNothing, TrialView } from "./trial-view.tsx";

export { type ResourceEdit, readResource } from "./trial.ts";

type Done = (result: ResultDocument) => void;

/** Opens the review of a change that needs no form, such as a deletion. */
export function reviewChange(title: string, edit: ResourceEdit, onDone?: Done): void {
  const content = (close: () => void) => (
    <ReviewWithoutForm edit={edit} close={close} onDone={onDone} />
  );
  openDialog({ title, isWide: true, content });
}

interface DialogCallbacks {
  readonly close: () => void;
  readonly onDone?: Done | undefined;
}

function ReviewWithoutForm({ edit, ...callbacks }: DialogCallbacks & { edit: ResourceEdit }) {
  const { run, error } = useAction();
  const [trial, setTrial] = useState<Trial | null>(null);
  useEffect(() => run(async () => setTrial(await tryEdit(edit))), []);

  if (trial !== null) return <Review first={trial} back={callbacks.close} {...callbacks} />;
  if (error !== null) return <Problem error={error} />;
  return (
    <Empty>
      <span class="loading">Trying the change…</span>
    </Empty>
  );
}

interface ChangeFormProps extends DialogCallbacks {
  readonly editOf: (values: Values) => ResourceEdit | Promise<ResourceEdit>;
  /**
   * The fields. Each shows the errors about the resource key that is its `name`; `id` gets those
   * about the resource's id.
   */
  readonly children: ComponentChildren;
}

export function ChangeForm({ editOf, children, ...callbacks }: ChangeFormProps) {
  const [trial, setTrial] = useState<Trial | null>(null);
  const form = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (trial === null) form.current!.querySelector<HTMLElement>("input, textarea")?.focus();
  }, [trial]);
  return (
    <>
      {/* The form stays mounted, so that going back keeps what was typed. */}
      <div ref={form} hidden={trial !== null}>
        <Form
          submit="Preview"
          onCancel={callbacks.close}
          onSubmit={async (values) => setTrial(await tryEdit(await editOf(values)))}
        >
          {children}
        </Form>
      </div>
      {trial && <Review first={trial} back={() => setTrial(null)} {...callbacks} />}
    </>
  );
}

const PRUNE_CHOICES = [
  { value: "name", title: "Only the name" },
  { value: "prune", title: "Also its unshared resources" },
];

/**
 * Shows a trial and commits it. `first` is the trial to begin with; a conflict or the choice to
 * prune replaces it. `back` is `close` itself if there is no form to go back to.
 */
function Review({
  first,
  back,
  close,
  onDone,
}: DialogCallbacks & { first: Trial; back: () => void }) {
  const [trial, setTrial] = useState(first);
  // The first resource of a result is the edited one, and null means that it no longer exists.
  const isDeletion = trial.result.resources[0]!.value === null;
  const pruning = useAction();
  // Repeats the dry run with or without pruning, which also deletes the resources that only this
  // name uses.
  const tryPrune = (prune: boolean): void =>
    pruning.run(async () => setTrial(await tryEdit({ ...trial.edit, prune })));

  const confirm = async (): Promise<void> => {
    const result = await commitTrial(trial);
    // A new trial comes back if the resource has changed meanwhile, and must be reviewed again.
    if ("edit" in result) return setTrial(result as Trial);
    close();
    showDoneMessage(trial.edit, result);
    onDone?.(result);
  };

  return (
    <ConfirmForm
      subject={trial}
      cancel={back === close ? "Cancel" : "Back"}
      isDeletion={isDeletion}
      isBlocked={changesNothing(trial) || pruning.isBusy}
      onCancel={back}
      onSubmit={confirm}
    >
      {isDeletion && trial.edit.kind === "names" && !trial.edit.reset && (
        <div>
          <Switch
            label="What to delete"
            choices={PRUNE_CHOICES}
            value={trial.edit.prune ? "prune" : "name"}
            onChoose={(choice) => tryPrune(choice === "prune")}
          />
          <Problem error={pruning.error} />
        </div>
      )}
      <TrialView trial={trial} />
    </ConfirmForm>
  );
}

interface ConfirmProps extends Omit<FormProps, "submit"> {
  /** The dry run that is shown. Consent to force applies only to this one, not to the next. */
  readonly subject: { readonly needsForce: boolean };
  readonly isDeletion?: boolean;
  /** Rendered below the consent checkbox, which it would otherwise push out of sight. */
  readonly details?: ComponentChildren;
}

export function ConfirmForm(props: ConfirmProps) {
  const { subject, isDeletion, isBlocked, details, children, ...form } = props;
  const [consentedTrial, setConsentedTrial] = useState<object | null>(null);
  const top = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => top.current!.focus(), [subject]);
  return (
    <Form
      cancel="Back"
      {...form}
      submit={isDeletion ? "Delete" : "Apply"}
      isDangerous={isDeletion || subject.needsForce}
      isBlocked={isBlocked || (subject.needsForce && consentedTrial !== subject)}
    >
      <div ref={top} class="stack steering-review" tabIndex={-1}>
        {children}
      </div>
      {subject.needsForce && (
        <Notice tone="bad">
          <Check
            key={subject}
            name="force"
            label="Make the change although names lose addresses"
            onInput={(isTicked) => setConsentedTrial(isTicked ? subject : null)}
          />
        </Notice>
      )}
      {details}
    </Form>
  );
}

function showDoneMessage(
  { kind, id, before, replace, reset }: ResourceEdit,
  result: ResultDocument,
): void {
  const [oldValue, saved] = [before?.value ?? null, result.resources[0]!];
  const resourceName = `${KIND_WORDS[kind]} ${id}`;
  const verb = saved.value === null ? "deleted" : oldValue === null ? "created" : "changed";
  const { warnings } = result;
  const text = [
    `The ${resourceName} is ${reset ? "reset to the files" : verb}.${absentText(result)}`,
    ...warnings.slice(0, 2).map((warning) => `Warning: ${warning}.`),
  ].join(" ");

  // "asked" keeps the message open until the review calls `done`.
  const undo = async (done: () => void) => {
    reviewChange(`Undo: ${resourceName}`, { kind, id, before: saved, value: oldValue }, done);
    return "asked";
  };
  // `createUndo` gives the server's undo, if the result has a change id. Otherwise the old value
  // can be written back. That is not offered if the edit has replaced records (`replace`), or if
  // the old version was not served (`problem`), because neither would be restored.
  const offered = createUndo(result) ?? (replace || before?.problem ? undefined : undo);
  showMessage(text, offered, warnings.length > 0 || absentText(result) !== "");
}
