// SPDX-License-Identifier: Apache-2.0
/** Small components that each show one value: a badge, a relative time, a bar, or text to copy. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { agoText, percentText, type Tone, timeText } from "./words.ts";

export function Badge({ tone = "", children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone && `badge-${tone}`}`}>{children}</span>;
}

/**
 * Returns the current UNIX time in milliseconds, and renders the component again at each interval.
 */
export function useNow(everyMs = 10_000): number {
  const [, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return Date.now();
}

/** Shows a time as `3 min ago` or `in 2 h`, with the exact time as a tooltip. */
export function Ago({ at }: { at: string }) {
  return (
    <time dateTime={at} title={timeText(at)}>
      {agoText(Date.parse(at) - useNow())}
    </time>
  );
}

/**
 * A bar filled to the fraction `part`, which may exceed 1. Its text is the percentage, unless
 * children are given.
 */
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

/** Renders text from the API, in which backticks enclose code. */
export function Marked({ text }: { text: string }) {
  return (
    <>{text.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>
  );
}

/**
 * Text with a button that copies it. `name` describes the text for screen readers, such as "DS
 * record".
 */
export function Copy({ text, name }: { text: string; name: string }) {
  const code = useRef<HTMLElement>(null);
  const [statusText, setStatusText] = useState("");
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setStatusText("Copied");
    } catch {
      // Browsers offer no clipboard to a page that came by plain HTTP from another machine.
      getSelection()?.selectAllChildren(code.current!);
      setStatusText("Selected: press Ctrl+C");
    }
  };

  return (
    <div class="copy">
      <code ref={code}>{text}</code>
      <span role="status">{statusText}</span>
      <button type="button" class="small" aria-label={`Copy ${name}`} onClick={() => void copy()}>
        Copy
      </button>
    </div>
  );
}
