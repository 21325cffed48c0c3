// SPDX-License-Identifier: Apache-2.0
/** The button and the dialog that drain a POP, a pool, an endpoint or a machine, force it, or end that. */
import { useState } from "preact/hooks";
import { plainId } from "../../../base/common/staged-id.ts";
import type { ForcedStatus } from "../../../state/documents/documents.ts";
import { useMay } from "../data/caller.ts";
import type { Refusal } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { openDialog } from "../parts/dialog.tsx";
import { Field, Switch } from "../parts/form.tsx";
import { Await } from "../parts/problem.tsx";
import { Confirm } from "./confirm.tsx";
import {
  ACTION_HINTS,
  type Action,
  actionText,
  endsState,
  isMachine,
  nameOf,
  type Order,
  orderText,
  ownState,
} from "./order.ts";
import { Present } from "./present.tsx";
import { FORCED_PATH } from "./use-preview.ts";

/** The words of the button rarely change while `isForced` stays. */
const EVERY_MS = 30_000;

export function ForceButton(props: { subject: string; isForced: boolean }) {
  const isAllowed = useMay()("drain");
  const subject = plainId(props.subject.replace(/^endpoint:/, ""));
  const path = isAllowed && props.isForced ? FORCED_PATH : null;
  const { data = [] } = useDocument<ForcedStatus[]>(path, EVERY_MS);
  if (!isAllowed) return null;
  const own = ownState(data, subject);
  const action = own === undefined ? "drain" : "auto";
  const isOthers = props.isForced && own === undefined;
  return (
    <button
      type="button"
      class="small force-button"
      aria-label={isOthers ? `Change state of ${nameOf(subject)}` : orderText(action, own, subject)}
      onClick={() => openForce(subject)}
    >
      {isOthers ? "Change state" : actionText(action, own)}…
    </button>
  );
}

export function openForce(subject: string): void {
  openDialog({
    title: `State of ${nameOf(subject)}`,
    isWide: true,
    content: (close) => <ForceDialog subject={subject} close={close} />,
  });
}

interface DialogProps {
  readonly subject: string;
  readonly close: () => void;
}

function ForceDialog(props: DialogProps) {
  const states = useDocument<ForcedStatus[]>(FORCED_PATH, Number.POSITIVE_INFINITY);
  return <Await of={states}>{(first) => <ForceForm {...props} first={first} />}</Await>;
}

type Typed = Readonly<Record<"for" | "rate" | "reason", string>>;

function orderOf(action: Action, typed: Typed): Order {
  if (endsState(action) || action === "resume") return { action, terms: {}, reason: "" };
  const terms = { for: typed.for.trim(), rate: action === "drain" ? typed.rate.trim() : "" };
  return { action, terms, reason: typed.reason.trim() };
}

function ForceForm({ subject, close, first }: DialogProps & { first: readonly ForcedStatus[] }) {
  const [action, setAction] = useState<Action>(ownState(first, subject) ? "auto" : "drain");
  const [typed, setTyped] = useState<Typed>({ for: "", rate: "", reason: "" });
  return (
    <Confirm subject={subject} order={orderOf(action, typed)} close={close}>
      {(preview, error) => {
        const own = ownState(preview?.states ?? first, subject);
        const { present = [], waiting = 0 } = preview?.result ?? {};
        const offered = {
          auto: own !== undefined,
          resume: waiting > 0,
          drain: true,
          undrain: isMachine(subject),
          down: !isMachine(subject),
          up: !isMachine(subject),
        };
        const choices = (Object.keys(offered) as Action[])
          .filter((one) => offered[one] || one === action)
          .map((value) => ({ value, title: actionText(value, own) }));
        const others = present.filter((one) => one.subject !== own?.subject);
        const isRepeated = own?.state === (action === "drain" ? "draining" : action);
        return (
          <>
            <Present subject={subject} states={own ? [own, ...others] : others} open={openForce} />
            <div class="force-choice">
              <Switch
                label="What to do"
                choices={choices}
                value={action}
                onChoose={(value) => setAction(value as Action)}
              />
              <p class="hint">{ACTION_HINTS[action]}</p>
            </div>
            <Terms
              action={action}
              typed={typed}
              setTyped={setTyped}
              error={error}
              isRepeated={isRepeated}
            />
          </>
        );
      }}
    </Confirm>
  );
}

interface TermsProps {
  readonly action: Action;
  readonly typed: Typed;
  readonly setTyped: (typed: Typed) => void;
  readonly error: Refusal | null;
  /** The subject has this state already, and keeps what is not given. */
  readonly isRepeated: boolean;
}

function Terms({ action, typed, setTyped, error, isRepeated }: TermsProps) {
  if (endsState(action) || action === "resume") return null;
  const fieldOf = (name: keyof Typed) => ({
    name,
    value: typed[name],
    onInput: (value: string) => setTyped({ ...typed, [name]: value }),
    error: error?.errors.find(({ field }) => field === name)?.detail ?? "",
  });
  return (
    <div class="force-terms">
      <Field
        {...fieldOf("for")}
        label="Duration"
        placeholder={isRepeated ? "unchanged" : "no end"}
        hint="Such as 30m or 2h"
      />
      {action === "drain" && (
        <Field {...fieldOf("rate")} label="Rate" placeholder="all at once" hint="Such as 5%/min" />
      )}
      <Field {...fieldOf("reason")} label="Reason" placeholder={isRepeated ? "unchanged" : ""} />
    </div>
  );
}
