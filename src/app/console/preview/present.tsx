// SPDX-License-Identifier: Apache-2.0
/**
 * A notice in the drain dialog. It lists the drains and forced states that currently apply to a
 * POP, pool or endpoint, and how each can be ended.
 */

import type { ForcedStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { Notice } from "../parts/layout.tsx";
import { Ago } from "../parts/values.tsx";
import { capitalised } from "../parts/words.ts";
import { describeForcedAuthor, describeSubject, STATE_WORDS } from "./order.ts";

interface PresentProps {
  readonly subject: string;
  readonly states: readonly ForcedStatus[];
  readonly open: (subject: string) => void;
}

export function Present({ subject, states, open }: PresentProps) {
  if (states.length === 0) return null;
  return (
    <Notice>
      {states.map((state) => (
        <p key={state.subject}>
          <strong>
            {capitalised(describeSubject(state.subject))} is {STATE_WORDS[state.state]}
          </strong>{" "}
          by {describeForcedAuthor(state)}
          {state.until !== null && (
            <>
              . That ends <Ago at={state.until} />
            </>
          )}
          . {state.reason !== "" && `Reason: ${state.reason}. `}
          <HowToEnd state={state} isOwn={state.subject === subject} open={open} />
        </p>
      ))}
    </Notice>
  );
}

function HowToEnd(props: { state: ForcedStatus; isOwn: boolean; open: PresentProps["open"] }) {
  const { subject, source, until, reason } = props.state;
  if (source === "agent") return <>It ends when the drain file on that machine is removed.</>;
  if (source === "discovery") {
    return <a href={href(["steering", "sources"])}>Show the sources of endpoints</a>;
  }
  if (source === "configuration") {
    const isScheduled = until !== null || reason !== "";
    return (
      <>
        To end that, {isScheduled ? "change" : "remove"}{" "}
        <code>{isScheduled ? "active" : "drain: true"}</code> in the{" "}
        <a href={settingsHref(subject)}>settings of {describeSubject(subject)}</a>.
      </>
    );
  }

  if (props.isOwn) return null;
  return (
    <button type="button" class="link" onClick={() => props.open(subject)}>
      Change the state of {describeSubject(subject)}…
    </button>
  );
}

function settingsHref(subject: string): string {
  const [, scope, id] = /^(pop|pool):(.*)$/.exec(subject) ?? [];
  if (id === undefined) return href(["steering", "endpoints"], { find: subject });
  return href(["steering", `${scope}s`, id]);
}
