// SPDX-License-Identifier: Apache-2.0
/**
 * Draws the lines and axes of a chart on a canvas, with uPlot. The cursor, tooltip and zoom are in
 * chart.tsx.
 */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Range, Scale, Series } from "./series.ts";

/** The margins around the area of the lines, in pixels. */
export const MARGINS = { top: 10, right: 6, bottom: 24, left: 54 } as const;
const HEIGHT = 168;

export interface PlotProps {
  readonly times: readonly number[];
  readonly series: readonly Series[];
  readonly range: Range;
  readonly scale: Scale;
  readonly text: (value: number) => string;
}

const darkScheme = matchMedia("(prefers-color-scheme: dark)");

export function Plot({ times, series, range, scale, text }: PlotProps) {
  const container = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  const [isDark, setDark] = useState(darkScheme.matches);

  useEffect(() => {
    const observer = new ResizeObserver(() => setWidth(container.current?.clientWidth ?? 0));
    observer.observe(container.current!);
    const onScheme = (): void => setDark(darkScheme.matches);
    darkScheme.addEventListener("change", onScheme);
    return () => {
      observer.disconnect();
      darkScheme.removeEventListener("change", onScheme);
    };
  }, []);

  // The plot has no state of its own, so every change simply recreates it. The width is 0 until the
  // container has been measured. `isDark` is a dependency because the colours are resolved when the
  // plot is created.
  useLayoutEffect(() => {
    if (width === 0) return;
    const options = buildPlotOptions(
      { times, series, range, scale, text },
      width,
      container.current!,
    );
    const data = [times, ...series.map(({ values }) => values)] as uPlot.AlignedData;
    const plot = new uPlot(options, data, container.current!);
    return () => plot.destroy();
  }, [times, series, range.from, range.to, scale.ticks.join(), text, width, isDark]);

  return (
    <div class="chart-plot" ref={container} style={{ height: `${HEIGHT}px` }} aria-hidden="true" />
  );
}

/**
 * Resolves a CSS variable to a colour, because a canvas understands neither variables nor
 * `light-dark()`.
 */
function resolveColour(container: HTMLElement, variable: string): string {
  container.style.color = `var(${variable})`;
  return getComputedStyle(container).color;
}

function buildPlotOptions(props: PlotProps, width: number, container: HTMLElement): uPlot.Options {
  const { series, range, scale, text } = props;
  const axis = {
    stroke: resolveColour(container, "--soft"),
    font: `11px ${getComputedStyle(container).fontFamily}`,
    ticks: { show: false },
    gap: 6,
  };

  const lines = series.map(({ colour, values }): uPlot.Series => {
    const stroke = resolveColour(container, colour);
    // A value between two gaps has no line, so it is drawn as a point. The test is true if both
    // neighbours are null or missing.
    const isolatedIndexes = [...values.keys()].filter(
      (i) => (values[i - 1] ?? values[i + 1] ?? null) === null,
    );
    // A single line gets the area below it filled with its colour, at 12 % opacity. `points.filter`
    // selects the only points that are drawn.
    return {
      stroke,
      width: 1.5,
      ...(series.length === 1 && { fill: stroke.replace("rgb(", "rgba(").replace(")", ", 0.12)") }),
      points: {
        show: false,
        filter: () => (isolatedIndexes.length > 0 ? isolatedIndexes : null),
        size: 5,
        fill: stroke,
      },
    };
  });

  return {
    width,
    height: HEIGHT,
    padding: [MARGINS.top, MARGINS.right, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    /** In uPlot, `distr` 3 is a logarithmic scale and 1 a linear one. */
    scales: {
      x: { range: [range.from, range.to] },
      y: { range: [scale.ticks[0]!, scale.ticks.at(-1)!], distr: scale.isLogarithmic ? 3 : 1 },
    },
    /** The first series of uPlot is the time. */
    series: [{}, ...lines],
    /**
     * The time axis, with at least 64 pixels between labels, and the value axis. uPlot calls the
     * ticks "splits"; `filter` keeps the labels of all of them.
     */
    axes: [
      { ...axis, size: MARGINS.bottom, space: 64, grid: { show: false }, values: formatTimeLabels },
      {
        ...axis,
        size: MARGINS.left,
        grid: { stroke: resolveColour(container, "--line"), width: 1 },
        splits: () => [...scale.ticks],
        filter: (_, splits) => splits,
        values: (_, splits) => splits.map((value) => (value === 0 ? "0" : text(value))),
      },
    ],
  };
}

const dayFormat = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });
const clockFormat = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });

/**
 * Labels the ticks (`splits`) of the time axis, which are `stepSecs` apart. Midnight shows the
 * date, and seconds are shown only for steps below a minute. uPlot dictates the parameters.
 */
function formatTimeLabels(plot: uPlot, splits: number[], _: number, __: number, stepSecs: number) {
  return splits.map((secs) => {
    // A label this close to the right edge would be cut off.
    if (plot.valToPos(secs, "x") > plot.width - MARGINS.left - 22) return "";

    const time = clockFormat.format(secs * 1000);
    if (time === "00:00:00") return dayFormat.format(secs * 1000);
    return stepSecs < 60 ? time : time.slice(0, 5);
  });
}
