// SPDX-License-Identifier: Apache-2.0
/**
 * The button and the dialog that drain a POP, pool, endpoint or machine, force it up or down, or
 * end such a state. The user chooses the action and its terms here; confirm.tsx previews and sends
 * it.
 */

import { useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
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
  describeSubject,
  endsState,
  findOwnForcedState,
  isMachine,
  type Order,
  orderText,
} from "./order.ts";
import { Present } from "./present.tsx";

/** Polling is slow, because the button's text rarely changes while `isForced` stays the same. */
const POLL_INTERVAL_MS = 30_000;

/**
 * `isForced` is true if a command has forced a state on the subject. Only then are the forced
 * states read, to choose the button's text.
 */
export function ForceButton(props: { subject: string; isForced: boolean }) {
  const isAllowed = useMay()("drain");
  // `plainId` removes the mark of a rollout's version.
  const subject = plainId(props.subject.replace(/^endpoint:/, ""));
  const call = isAllowed && props.isForced ? apiCall("listForced") : null;
  const { data = [] } = useDocument(call, POLL_INTERVAL_MS);
  if (!isAllowed) return null;

  const ownForced = findOwnForcedState(data, subject);
  const action = ownForced === undefined ? "drain" : "auto";
  // The caller reports a forced state, but the list has none for this subject, or has not loaded
  // yet.
  const isForcedElsewhere = props.isForced && ownForced === undefined;
  return (
    <button
      type="button"
      class="small force-button"
      aria-label={
        isForcedElsewhere
          ? `Change state of ${describeSubject(subject)}`
          : orderText(action, ownForced, subject)
      }
      onClick={() => openForceDialog(subject)}
    >
      {isForcedElsewhere ? "Change state" : actionText(action, ownForced)}…
    </button>
  );
}

export function openForceDialog(subject: string): void {
  openDialog({
    title: `State of ${describeSubject(subject)}`,
    isWide: true,
    content: (close) => <ForceDialog subject={subject} close={close} />,
  });
}

interface DialogProps {
  readonly subject: string;
  readonly close: () => void;
}

function ForceDialog(props: DialogProps) {
  const states = useDocument(apiCall("listForced"), Number.POSITIVE_INFINITY);
  return <Await of={states}>{(first) => <ForceForm {...props} first={first} />}</Await>;
}

/** The texts of the fields. `for` is the duration. */
type TypedTerms = Readonly<Record<"for" | "rate" | "reason", string>>;

function buildOrder(action: Action, typed: TypedTerms): Order {
  if (endsState(action) || action === "resume") return { action, terms: {}, reason: "" };
  const terms = { for: typed.for.trim(), rate: action === "drain" ? typed.rate.trim() : "" };
  return { action, terms, reason: typed.reason.trim() };
}

/**
 * `first` holds the forced states as they were read for the dialog. They are used until a preview
 * arrives.
 */
function ForceForm({ subject, close, first }: DialogProps & { first: readonly ForcedStatus[] }) {
  const [action, setAction] = useState<Action>(
    findOwnForcedState(first, subject) ? "auto" : "drain",
  );
  const [typed, setTyped] = useState<TypedTerms>({ for: "", rate: "", reason: "" });
  return (
    <Confirm subject={subject} order={buildOrder(action, typed)} close={close}>
      {(preview, error) => {
        const ownForced = findOwnForcedState(preview?.states ?? first, subject);
        // `present` has the forced states that the subject's endpoints are under now. `waiting`
        // counts the endpoints that "resume" would let return.
        const { present = [], waiting = 0 } = preview?.result ?? {};

        const offered = {
          auto: ownForced !== undefined,
          resume: waiting > 0,
          drain: true,
          undrain: isMachine(subject),
          down: !isMachine(subject),
          up: !isMachine(subject),
        };
        // The chosen action stays in the list, even if a new preview no longer offers it.
        const choices = (Object.keys(offered) as Action[])
          .filter((candidate) => offered[candidate] || candidate === action)
          .map((value) => ({ value, title: actionText(value, ownForced) }));

        const others = present.filter((state) => state.subject !== ownForced?.subject);
        const isRepeated = ownForced?.state === (action === "drain" ? "draining" : action);
        return (
          <>
            <Present
              subject={subject}
              states={ownForced ? [ownForced, ...others] : others}
              open={openForceDialog}
            />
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
  readonly typed: TypedTerms;
  readonly setTyped: (typed: TypedTerms) => void;
  readonly error: Refusal | null;
  /** The subject has this state already, so an empty field keeps its present value. */
  readonly isRepeated: boolean;
}

function Terms({ action, typed, setTyped, error, isRepeated }: TermsProps) {
  if (endsState(action) || action === "resume") return null;
  const fieldProps = (name: keyof TypedTerms) => ({
    name,
    value: typed[name],
    onInput: (value: string) => setTyped({ ...typed, [name]: value }),
    error: error?.errors.find(({ field }) => field === name)?.detail ?? "",
  });

  return (
    <div class="force-terms">
      <Field
        {...fieldProps("for")}
        label="Duration"
        placeholder={isRepeated ? "unchanged" : "no end"}
        hint="Such as 30m or 2h"
      />
      {action === "drain" && (
        <Field
          {...fieldProps("rate")}
          label="Rate"
          placeholder="all at once"
          hint="Such as 5%/min"
        />
      )}
      <Field {...fieldProps("reason")} label="Reason" placeholder={isRepeated ? "unchanged" : ""} />
    </div>
  );
}
