// SPDX-License-Identifier: Apache-2.0
/** A chart over time, with its legend, marks for events, and the values under the pointer. */
import type { ComponentChildren } from "preact";
import { useId, useMemo, useState } from "preact/hooks";
import { timeText } from "../parts/words.ts";
import { type Event, eventsNear, type Mark } from "./marks.ts";
import { MARGINS, Plot } from "./plot.tsx";
import { heightOf, placesIn, type Range, type Scale, type Series, scaleOf } from "./series.ts";

/** What the charts of one view share. */
export interface Timeline {
  /** UNIX times in seconds, rising. */
  readonly times: readonly number[];
  readonly stepSecs: number;
  readonly range: Range;
  readonly marks: readonly Mark[];
  /** The time that is pointed at, and the title of the chart in which that happens. */
  readonly cursor: { readonly atSecs: number; readonly chart: string } | null;
  readonly point: (cursor: Timeline["cursor"]) => void;
  /** Null ends the zoom. */
  readonly zoom: (range: Range | null) => void;
}

export interface ChartProps {
  readonly title: string;
  readonly timeline: Timeline;
  /** A new list is drawn anew. */
  readonly series: readonly Series[];
  /** A value with its unit. */
  readonly text: (value: number) => string;
  /** Shown if no series has a value. */
  readonly empty: string;
  /** For values from 1 on that differ by orders of magnitude. */
  readonly isLogarithmic?: boolean;
}

const EVENTS_SHOWN_MAX = 5;
const INSET = Object.fromEntries(
  Object.entries(MARGINS).map(([side, size]) => [side, `${size}px`]),
);

const secsText = (secs: number): string => timeText(new Date(secs * 1000).toISOString());
const partOf = ({ from, to }: Range, secs: number): number => (secs - from) / (to - from);
const percent = (part: number): string => `${100 * part}%`;

function nearest(times: readonly number[], places: readonly number[], secs: number) {
  const distance = (i: number): number => Math.abs(times[i]! - secs);
  return places.reduce((best, i) => (distance(i) < distance(best) ? i : best), places[0] ?? -1);
}

export function Chart({ title, timeline, series, text, empty, isLogarithmic }: ChartProps) {
  const { times, range, marks, cursor, stepSecs } = timeline;
  const id = useId();
  const [chosen, choose] = useState("");
  const alone = series.some(({ name }) => name === chosen) ? chosen : "";
  const shown = useMemo(
    () => series.filter(({ name }) => alone === "" || name === alone),
    [series, alone],
  );
  const { places, scale, summary } = useMemo(() => {
    const places = placesIn(times, range);
    const known = shown.flatMap(({ values }) => places.flatMap((i) => values[i] ?? []));
    return {
      places,
      scale: scaleOf(known, isLogarithmic),
      summary: summaryOf(shown, times, places, text),
    };
  }, [shown, times, range.from, range.to]);
  const place = nearest(times, places, cursor?.atSecs ?? range.to);
  const at = times[place] ?? range.to;
  const valueText = ({ values }: Series): string => {
    const value = values[place] ?? null;
    return value === null ? "–" : text(value);
  };
  const events = eventsNear(marks, cursor?.atSecs ?? at, range, stepSecs);
  const spoken = [secsText(at), ...shown.map((one) => `${one.name} ${valueText(one)}`)];
  return (
    <figure class="chart" aria-labelledby={id}>
      <h3 id={id}>{title}</h3>
      <p class="unseen">{summary}</p>
      <div class="chart-body">
        <Plot times={times} series={shown} range={range} text={text} scale={scale} />
        <Surface
          title={title}
          timeline={timeline}
          places={places}
          place={place}
          valueText={[...spoken, ...events.map((one) => one.text)].join(", ")}
        >
          {summary === "" && <p class="chart-empty">{empty}</p>}
          <Marks marks={marks} range={range} />
          {cursor && place >= 0 && (
            <Cursor part={partOf(range, at)} shown={shown} place={place} scale={scale} />
          )}
          {cursor?.chart === title && place >= 0 && (
            <Tip
              part={partOf(range, at)}
              at={at}
              shown={shown}
              place={place}
              valueText={valueText}
              events={events}
            />
          )}
        </Surface>
      </div>
      <Legend series={series} alone={alone} choose={choose} valueText={valueText} />
    </figure>
  );
}

/** For those who cannot see the lines. */
function summaryOf(
  series: readonly Series[],
  times: readonly number[],
  places: readonly number[],
  text: ChartProps["text"],
): string {
  const sentences = series.flatMap(({ name, values }) => {
    const known = places.filter((i) => values[i] !== null).sort((a, b) => values[a]! - values[b]!);
    if (known.length === 0) return [];
    const [low, high] = [known[0]!, known.at(-1)!].map(
      (i) => `${text(values[i]!)} at ${secsText(times[i]!)}`,
    );
    return [`${name}: lowest ${low}, highest ${high}.`];
  });
  return sentences.join(" ");
}

interface SurfaceProps extends Pick<ChartProps, "title" | "timeline"> {
  readonly places: readonly number[];
  readonly place: number;
  readonly valueText: string;
  readonly children: ComponentChildren;
}

/** Follows mouse, finger and keys. Only a mouse zooms by dragging: a finger moves the cursor. */
function Surface({ title, timeline, places, place, valueText, children }: SurfaceProps) {
  const { range, cursor, point, zoom, stepSecs } = timeline;
  const [draggedFrom, setDraggedFrom] = useState<number | null>(null);
  const pointAt = (event: PointerEvent): number => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    const part = Math.min(1, Math.max(0, (event.clientX - left) / width));
    const atSecs = range.from + part * (range.to - range.from);
    point({ atSecs, chart: title });
    return atSecs;
  };
  const ends = draggedFrom === null || cursor === null ? null : [draggedFrom, cursor.atSecs];
  const dragged = ends && { from: Math.min(...ends), to: Math.max(...ends) };
  const part = dragged ? (dragged.to - dragged.from) / (range.to - range.from) : 0;
  return (
    <div
      class="chart-surface"
      style={INSET}
      role="slider"
      tabIndex={0}
      aria-label={`Time in ${title}`}
      aria-valuemin={places[0] ?? 0}
      aria-valuemax={places.at(-1) ?? 0}
      aria-valuenow={Math.max(0, place)}
      aria-valuetext={valueText}
      onPointerMove={pointAt}
      onPointerDown={(event) => {
        const atSecs = pointAt(event);
        if (event.pointerType !== "mouse" || event.button !== 0) return;
        event.currentTarget.setPointerCapture(event.pointerId);
        setDraggedFrom(atSecs);
      }}
      onPointerUp={() => {
        if (dragged && part > 0.02 && dragged.to - dragged.from > 2 * stepSecs) zoom(dragged);
        setDraggedFrom(null);
      }}
      onPointerCancel={() => point(null)}
      onPointerLeave={({ pointerType }) => pointerType === "mouse" && point(null)}
      onBlur={() => cursor?.chart === title && point(null)}
      onDblClick={() => zoom(null)}
      onKeyDown={(event) => onKey(event, title, timeline, places, place)}
    >
      {dragged && (
        <span
          class="chart-dragged"
          style={{ left: percent(partOf(range, dragged.from)), width: percent(part) }}
        />
      )}
      {children}
    </div>
  );
}

function onKey(
  event: KeyboardEvent,
  chart: string,
  { times, range, marks, stepSecs, cursor, point, zoom }: Timeline,
  places: readonly number[],
  place: number,
): void {
  if (places.length === 0 || event.ctrlKey || event.metaKey || event.altKey) return;
  const [first, last] = [places[0]!, places.at(-1)!];
  const at = cursor?.atSecs ?? times[place]!;
  const stride = event.shiftKey ? 10 : 1;
  const targets: Record<string, number | undefined> = {
    ArrowLeft: times[Math.max(first, place - stride)],
    ArrowRight: times[Math.min(last, place + stride)],
    Home: times[first],
    End: times[last],
    PageUp: marks.findLast(({ atSecs }) => atSecs < at)?.atSecs ?? at,
    PageDown: marks.find(({ atSecs }) => atSecs > at)?.atSecs ?? at,
  };
  const atSecs = targets[event.key];
  if (atSecs !== undefined) point({ atSecs, chart });
  else if (event.key === "Escape") point(null);
  else if (event.key === "-") zoom(null);
  else if (event.key !== "+") return;
  else if (range.to - range.from > 8 * stepSecs)
    zoom({ from: (range.from + at) / 2, to: (range.to + at) / 2 });
  event.preventDefault();
}

function Marks({ marks, range }: Pick<Timeline, "marks" | "range">) {
  return (
    <>
      {marks.map(({ atSecs, tone }) => (
        <span
          key={atSecs}
          class={`chart-mark ${tone}`}
          style={{ left: percent(partOf(range, atSecs)) }}
        />
      ))}
    </>
  );
}

interface Pointed {
  /** From the left of the chart. */
  readonly part: number;
  readonly shown: readonly Series[];
  readonly place: number;
}

function Cursor({ part, shown, place, scale }: Pointed & { scale: Scale }) {
  return (
    <span class="chart-cursor" style={{ left: percent(part) }}>
      {shown
        .filter(({ values }) => values[place] !== null)
        .map(({ name, colour, values }) => (
          <span
            key={name}
            style={{
              bottom: percent(heightOf(scale, values[place]!)),
              background: `var(${colour})`,
            }}
          />
        ))}
    </span>
  );
}

interface TipProps extends Pointed {
  readonly at: number;
  readonly valueText: (series: Series) => string;
  readonly events: readonly Event[];
}

function Tip({ part, at, shown, place, valueText, events }: TipProps) {
  const sorted = shown.toSorted((a, b) => (b.values[place] ?? 0) - (a.values[place] ?? 0));
  const more = events.length - EVENTS_SHOWN_MAX;
  const room = Math.max(part, 1 - part);
  const side = { [part < 0.5 ? "left" : "right"]: percent(1 - room), maxWidth: percent(room) };
  return (
    <div class="chart-tip" style={side}>
      <strong>{secsText(at)}</strong>
      {sorted.map((one) => (
        <p key={one.name} class="chart-entry">
          <Entry series={one} value={valueText(one)} />
        </p>
      ))}
      {events.slice(0, EVENTS_SHOWN_MAX).map(({ atSecs, tone, text }, i) => (
        <p key={i} class="chart-event">
          <span class="soft">{secsText(atSecs).slice(-8)}</span> <span class={tone}>{text}</span>
        </p>
      ))}
      {more > 0 && <p class="soft">and {more} more under Activity</p>}
    </div>
  );
}

function Entry({ series: { name, colour }, value }: { series: Series; value: string }) {
  return (
    <>
      <span class="chart-swatch" style={{ background: `var(${colour})` }} />
      <span class="chart-name">{name}</span> <span class="chart-value">{value}</span>
    </>
  );
}

interface LegendProps extends Pick<TipProps, "valueText"> {
  readonly series: readonly Series[];
  /** The name of the only series that is drawn, or "". */
  readonly alone: string;
  readonly choose: (name: string) => void;
}

function Legend({ series, alone, choose, valueText }: LegendProps) {
  return (
    <div class={alone === "" ? "chart-legend" : "chart-legend chart-isolating"}>
      {series.map((one) =>
        series.length === 1 ? (
          <p key={one.name} class="chart-entry">
            <Entry series={one} value={valueText(one)} />
          </p>
        ) : (
          <button
            key={one.name}
            type="button"
            class="chart-entry"
            title={one.name === alone ? "Show all" : `Show only ${one.name}`}
            aria-pressed={one.name === alone}
            onClick={() => choose(one.name === alone ? "" : one.name)}
          >
            <Entry series={one} value={valueText(one)} />
          </button>
        ),
      )}
    </div>
  );
}
