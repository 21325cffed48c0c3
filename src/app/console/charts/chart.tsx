// SPDX-License-Identifier: Apache-2.0
/**
 * A line chart over time, with a legend, marks for events, and a tooltip with the values under the
 * pointer. plot.tsx draws the lines, and this file lays the interactive parts over them. A "place"
 * is an index into `times` and into the values of each series.
 */
import type { ComponentChildren } from "preact";
import { useId, useMemo, useState } from "preact/hooks";
import { timeText } from "../parts/words.ts";
import { type Event, eventsNear, type Mark } from "./marks.ts";
import { MARGINS, Plot } from "./plot.tsx";
import {
  chooseScale,
  heightOnScale,
  listIndexesInRange,
  type Range,
  type Scale,
  type Series,
} from "./series.ts";

/** The time axis, cursor and zoom that all charts of a view share. */
export interface Timeline {
  /** UNIX times in seconds, ascending. */
  readonly times: readonly number[];
  /** The seconds between two of `times`. */
  readonly stepSecs: number;
  /** The visible part of the time axis. */
  readonly range: Range;
  readonly marks: readonly Mark[];
  /** The time under the pointer, and the title of the chart that the pointer is in. */
  readonly cursor: { readonly atSecs: number; readonly chart: string } | null;
  /** Moves the cursor. Null hides it. */
  readonly point: (cursor: Timeline["cursor"]) => void;
  /** Null ends the zoom. */
  readonly zoom: (range: Range | null) => void;
}

export interface ChartProps {
  readonly title: string;
  readonly timeline: Timeline;
  /** The lines are redrawn whenever this is a different array. */
  readonly series: readonly Series[];
  /** Formats a value with its unit. */
  readonly text: (value: number) => string;
  /** Shown if no series has a value. */
  readonly empty: string;
  /** For values of at least 1 that differ by orders of magnitude. */
  readonly isLogarithmic?: boolean;
}

const EVENTS_SHOWN_MAX = 5;
/**
 * The margins of the plot as a CSS style, so that `Surface` covers exactly the area of the lines.
 */
const INSET = Object.fromEntries(
  Object.entries(MARGINS).map(([side, size]) => [side, `${size}px`]),
);

const secsText = (secs: number): string => timeText(new Date(secs * 1000).toISOString());
const fractionOfRange = ({ from, to }: Range, secs: number): number => (secs - from) / (to - from);
const percent = (fraction: number): string => `${100 * fraction}%`;

function findNearestPlace(times: readonly number[], places: readonly number[], secs: number) {
  const distance = (i: number): number => Math.abs(times[i]! - secs);
  return places.reduce((best, i) => (distance(i) < distance(best) ? i : best), places[0] ?? -1);
}

export function Chart({ title, timeline, series, text, empty, isLogarithmic }: ChartProps) {
  const { times, range, marks, cursor, stepSecs } = timeline;
  const id = useId();
  const [clickedName, setClickedName] = useState("");
  // A click in the legend isolates a series: only that one is drawn. "" draws all, as does a name
  // that no longer exists.
  const isolatedName = series.some(({ name }) => name === clickedName) ? clickedName : "";
  const shown = useMemo(
    () => series.filter(({ name }) => isolatedName === "" || name === isolatedName),
    [series, isolatedName],
  );

  // `places` are those within the visible range. `summary` is "" if none of them has a value.
  const { places, scale, summary } = useMemo(() => {
    const places = listIndexesInRange(times, range);
    const visibleValues = shown.flatMap(({ values }) => places.flatMap((i) => values[i] ?? []));
    return {
      places,
      scale: chooseScale(visibleValues, isLogarithmic),
      summary: summariseSeries(shown, times, places, text),
    };
  }, [shown, times, range.from, range.to]);

  // The place whose values are shown: the one at the cursor, or else the last visible one. -1 if
  // none is visible.
  const place = findNearestPlace(times, places, cursor?.atSecs ?? range.to);
  const atSecs = times[place] ?? range.to;
  const valueText = ({ values }: Series): string => {
    const value = values[place] ?? null;
    return value === null ? "–" : text(value);
  };
  const events = eventsNear(marks, cursor?.atSecs ?? atSecs, range, stepSecs);
  const screenReaderTexts = [
    secsText(atSecs),
    ...shown.map((line) => `${line.name} ${valueText(line)}`),
  ];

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
          valueText={[...screenReaderTexts, ...events.map((event) => event.text)].join(", ")}
        >
          {summary === "" && <p class="chart-empty">{empty}</p>}
          <Marks marks={marks} range={range} />
          {cursor && place >= 0 && (
            <Cursor
              part={fractionOfRange(range, atSecs)}
              shown={shown}
              place={place}
              scale={scale}
            />
          )}
          {cursor?.chart === title && place >= 0 && (
            <Tip
              part={fractionOfRange(range, atSecs)}
              at={atSecs}
              shown={shown}
              place={place}
              valueText={valueText}
              events={events}
            />
          )}
        </Surface>
      </div>
      <Legend series={series} alone={isolatedName} choose={setClickedName} valueText={valueText} />
    </figure>
  );
}

function summariseSeries(
  series: readonly Series[],
  times: readonly number[],
  places: readonly number[],
  text: ChartProps["text"],
): string {
  const sentences = series.flatMap(({ name, values }) => {
    const placesByValue = places
      .filter((i) => values[i] !== null)
      .sort((a, b) => values[a]! - values[b]!);
    if (placesByValue.length === 0) return [];
    const [low, high] = [placesByValue[0]!, placesByValue.at(-1)!].map(
      (i) => `${text(values[i]!)} at ${secsText(times[i]!)}`,
    );
    return [`${name}: lowest ${low}, highest ${high}.`];
  });
  return sentences.join(" ");
}

interface SurfaceProps extends Pick<ChartProps, "title" | "timeline"> {
  readonly places: readonly number[];
  /** The place whose values are shown; -1 if there is none. */
  readonly place: number;
  /** The time, values and events at `place`, for screen readers. */
  readonly valueText: string;
  readonly children: ComponentChildren;
}

/**
 * The transparent area over the plot that handles mouse, touch and keys. Dragging zooms only with a
 * mouse; a finger moves the cursor.
 */
function Surface({ title, timeline, places, place, valueText, children }: SurfaceProps) {
  const { range, cursor, point, zoom, stepSecs } = timeline;
  // The time at which a drag began, in UNIX seconds; null without a drag.
  const [draggedFrom, setDraggedFrom] = useState<number | null>(null);

  const moveCursorToPointer = (event: PointerEvent): number => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    const fraction = Math.min(1, Math.max(0, (event.clientX - left) / width));
    const atSecs = range.from + fraction * (range.to - range.from);
    point({ atSecs, chart: title });
    return atSecs;
  };

  const dragEnds = draggedFrom === null || cursor === null ? null : [draggedFrom, cursor.atSecs];
  const dragged = dragEnds && { from: Math.min(...dragEnds), to: Math.max(...dragEnds) };
  const draggedFraction = dragged ? (dragged.to - dragged.from) / (range.to - range.from) : 0;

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
      onPointerMove={moveCursorToPointer}
      onPointerDown={(event) => {
        const atSecs = moveCursorToPointer(event);
        if (event.pointerType !== "mouse" || event.button !== 0) return;
        event.currentTarget.setPointerCapture(event.pointerId);
        setDraggedFrom(atSecs);
      }}
      onPointerUp={() => {
        if (dragged && draggedFraction > 0.02 && dragged.to - dragged.from > 2 * stepSecs)
          zoom(dragged);
        setDraggedFrom(null);
      }}
      onPointerCancel={() => point(null)}
      onPointerLeave={({ pointerType }) => pointerType === "mouse" && point(null)}
      onBlur={() => cursor?.chart === title && point(null)}
      onDblClick={() => zoom(null)}
      onKeyDown={(event) => handleChartKey(event, title, timeline, places, place)}
    >
      {dragged && (
        <span
          class="chart-dragged"
          style={{
            left: percent(fractionOfRange(range, dragged.from)),
            width: percent(draggedFraction),
          }}
        />
      )}
      {children}
    </div>
  );
}

function handleChartKey(
  event: KeyboardEvent,
  chart: string,
  { times, range, marks, stepSecs, cursor, point, zoom }: Timeline,
  places: readonly number[],
  place: number,
): void {
  if (places.length === 0 || event.ctrlKey || event.metaKey || event.altKey) return;

  const [first, last] = [places[0]!, places.at(-1)!];
  const cursorSecs = cursor?.atSecs ?? times[place]!;
  const stride = event.shiftKey ? 10 : 1;
  const targetSecsByKey: Record<string, number | undefined> = {
    ArrowLeft: times[Math.max(first, place - stride)],
    ArrowRight: times[Math.min(last, place + stride)],
    Home: times[first],
    End: times[last],
    PageUp: marks.findLast(({ atSecs }) => atSecs < cursorSecs)?.atSecs ?? cursorSecs,
    PageDown: marks.find(({ atSecs }) => atSecs > cursorSecs)?.atSecs ?? cursorSecs,
  };

  // A key that the chart does not use returns early, and keeps its default action. "+" halves the
  // range around the cursor, as long as it spans more than 8 steps.
  const atSecs = targetSecsByKey[event.key];
  if (atSecs !== undefined) point({ atSecs, chart });
  else if (event.key === "Escape") point(null);
  else if (event.key === "-") zoom(null);
  else if (event.key !== "+") return;
  else if (range.to - range.from > 8 * stepSecs)
    zoom({ from: (range.from + cursorSecs) / 2, to: (range.to + cursorSecs) / 2 });
  event.preventDefault();
}

function Marks({ marks, range }: Pick<Timeline, "marks" | "range">) {
  return (
    <>
      {marks.map(({ atSecs, tone }) => (
        <span
          key={atSecs}
          class={`chart-mark ${tone}`}
          style={{ left: percent(fractionOfRange(range, atSecs)) }}
        />
      ))}
    </>
  );
}

interface CursorPosition {
  /** The distance from the left edge, as a fraction of the chart's width. */
  readonly part: number;
  readonly shown: readonly Series[];
  readonly place: number;
}

function Cursor({ part, shown, place, scale }: CursorPosition & { scale: Scale }) {
  return (
    <span class="chart-cursor" style={{ left: percent(part) }}>
      {shown
        .filter(({ values }) => values[place] !== null)
        .map(({ name, colour, values }) => (
          <span
            key={name}
            style={{
              bottom: percent(heightOnScale(scale, values[place]!)),
              background: `var(${colour})`,
            }}
          />
        ))}
    </span>
  );
}

interface TipProps extends CursorPosition {
  /** UNIX time in seconds. */
  readonly at: number;
  readonly valueText: (series: Series) => string;
  readonly events: readonly Event[];
}

function Tip({ part, at, shown, place, valueText, events }: TipProps) {
  const sorted = shown.toSorted((a, b) => (b.values[place] ?? 0) - (a.values[place] ?? 0));
  const hiddenEvents = events.length - EVENTS_SHOWN_MAX;
  // The tooltip goes on the side of the cursor that has more room.
  const room = Math.max(part, 1 - part);
  const side = { [part < 0.5 ? "left" : "right"]: percent(1 - room), maxWidth: percent(room) };

  return (
    <div class="chart-tip" style={side}>
      <strong>{secsText(at)}</strong>
      {sorted.map((series) => (
        <p key={series.name} class="chart-entry">
          <Entry series={series} value={valueText(series)} />
        </p>
      ))}
      {events.slice(0, EVENTS_SHOWN_MAX).map(({ atSecs, tone, text }, i) => (
        <p key={i} class="chart-event">
          <span class="soft">{secsText(atSecs).slice(-8)}</span> <span class={tone}>{text}</span>
        </p>
      ))}
      {hiddenEvents > 0 && <p class="soft">and {hiddenEvents} more under Activity</p>}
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
      {series.map((line) =>
        series.length === 1 ? (
          <p key={line.name} class="chart-entry">
            <Entry series={line} value={valueText(line)} />
          </p>
        ) : (
          <button
            key={line.name}
            type="button"
            class="chart-entry"
            title={line.name === alone ? "Show all" : `Show only ${line.name}`}
            aria-pressed={line.name === alone}
            onClick={() => choose(line.name === alone ? "" : line.name)}
          >
            <Entry series={line} value={valueText(line)} />
          </button>
        ),
      )}
    </div>
  );
}
