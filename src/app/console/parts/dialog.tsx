// SPDX-License-Identifier: Apache-2.0
/**
 * The one modal dialog, and the messages after a change. The shell draws both, so they stay when the
 * row that opened them is redrawn or goes away.
 */
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { useAction } from "./form.tsx";
import { Problem } from "./problem.tsx";

export interface DialogInput {
  readonly title: string;
  readonly isWide?: boolean;
  /** Returns a component, which may have state. */
  readonly content: (close: () => void) => ComponentChildren;
}

let setDialog: (dialog: (DialogInput & { readonly id: number }) | null) => void = () => {};
let lastId = 0;

/** It takes the place of one that is open. */
export function openDialog(dialog: DialogInput): void {
  lastId += 1;
  setDialog({ ...dialog, id: lastId });
}

export function Dialogs() {
  const [dialog, set] = useState<Parameters<typeof setDialog>[0]>(null);
  setDialog = set;
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const own = element.current!;
    if (dialog === null) return own.close();
    if (!own.open) own.showModal();
    own.querySelector<HTMLElement>("input, select, textarea, .buttons button")?.focus();
  }, [dialog]);
  useEffect(() => {
    // Filters send a plain event; a link that is followed leaves the view.
    const leave = (event: Event) => event instanceof HashChangeEvent && set(null);
    addEventListener("hashchange", leave);
    return () => removeEventListener("hashchange", leave);
  }, []);
  // A slow request of an earlier dialog must not close this one.
  const close = (): void => set((now) => (now === dialog ? null : now));
  return (
    <dialog
      ref={element}
      class={dialog?.isWide ? "wide" : undefined}
      aria-labelledby={dialog === null ? undefined : "dialog-title"}
      onClose={({ currentTarget }) => !currentTarget.open && close()}
    >
      {dialog && (
        <div key={dialog.id}>
          <div class="dialog-head">
            <h2 id="dialog-title">{dialog.title}</h2>
            <button type="button" class="quiet" aria-label="Close" onClick={close}>
              ×
            </button>
          </div>
          {dialog.content(close)}
        </div>
      )}
    </dialog>
  );
}

/** One that only opens a preview returns "asked", and calls `done` if that is confirmed. */
type Undo = (done: () => void) => Promise<unknown>;

interface Message {
  readonly id: number;
  readonly text: string;
  readonly undo: Undo | undefined;
}

const MESSAGES_MAX = 3;
const MESSAGE_MS = 8000;

let setMessages: (change: (all: readonly Message[]) => readonly Message[]) => void = () => {};

/** Says what was done. With `undo` it has that button, and stays until it is dismissed or pushed out. */
export function tell(text: string, undo?: Undo, stays = undo !== undefined): void {
  lastId += 1;
  const message = { id: lastId, text, undo };
  setMessages((all) => [...all, message].slice(-MESSAGES_MAX));
  if (!stays) setTimeout(() => dismiss(message), MESSAGE_MS);
}

function dismiss(message: Message): void {
  setMessages((all) => all.filter((one) => one !== message));
}

export function Messages() {
  const [messages, set] = useState<readonly Message[]>([]);
  setMessages = set;
  return (
    <div class="messages" role="log" aria-label="Messages">
      {messages.map((message) => (
        <OneMessage key={message.id} message={message} />
      ))}
    </div>
  );
}

function OneMessage({ message }: { message: Message }) {
  const { run, isBusy, error } = useAction();
  const { text, undo } = message;
  const takeBack = async (): Promise<void> => {
    const done = (): void => dismiss(message);
    if ((await undo?.(done)) !== "asked") done();
  };
  return (
    <div class="message">
      <p>{text}</p>
      {undo && (
        <button type="button" class="small" aria-disabled={isBusy} onClick={() => run(takeBack)}>
          Undo
        </button>
      )}
      <button type="button" class="quiet" aria-label="Dismiss" onClick={() => dismiss(message)}>
        ×
      </button>
      <Problem error={error} />
    </div>
  );
}
