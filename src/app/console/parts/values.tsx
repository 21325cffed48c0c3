// SPDX-License-Identifier: Apache-2.0
/** Single values: states, times, bars, and text to copy. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { agoText, percentText, type Tone, timeText } from "./words.ts";

export function Badge({ tone = "", children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone && `badge-${tone}`}`}>{children}</span>;
}

/** UNIX time in milliseconds; the component is drawn again as it passes. */
export function useNow(everyMs = 10_000): number {
  const [, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return Date.now();
}

/** `3 min ago` or `in 2 h`, with the exact time under the pointer. */
export function Ago({ at }: { at: string }) {
  return (
    <time dateTime={at} title={timeText(at)}>
      {agoText(Date.parse(at) - useNow())}
    </time>
  );
}

/** `part` may be above 1. The text is its percentage unless given. */
export function Bar(props: { part: number; tone?: Tone; children?: ComponentChildren }) {
  const { part, tone = "", children = percentText(part) } = props;
  return (
    <span class={`bar ${tone}`}>
      <span class="bar-track">
        <span style={{ width: `${100 * Math.min(1, Math.max(0, part))}%` }} />
      </span>
      <span>{children}</span>
    </span>
  );
}

/** Text with code between backticks, as the API describes itself. */
export function Marked({ text }: { text: string }) {
  return (
    <>{text.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>
  );
}

/** `name` says what it is: "DS record". */
export function Copy({ text, name }: { text: string; name: string }) {
  const code = useRef<HTMLElement>(null);
  const [said, say] = useState("");
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      say("Copied");
    } catch {
      // Browsers have no clipboard for plain HTTP to another machine.
      getSelection()?.selectAllChildren(code.current!);
      say("Selected: press Ctrl+C");
    }
  };
  return (
    <div class="copy">
      <code ref={code}>{text}</code>
      <span role="status">{said}</span>
      <button type="button" class="small" aria-label={`Copy ${name}`} onClick={() => void copy()}>
        Copy
      </button>
    </div>
  );
}
