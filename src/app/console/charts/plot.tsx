// SPDX-License-Identifier: Apache-2.0
/** Draws lines and scales with uPlot. All that follows the pointer lies above it, in chart.tsx. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Range, Scale, Series } from "./series.ts";

/** Around the area of the lines. Pixels. */
export const MARGINS = { top: 10, right: 6, bottom: 24, left: 54 } as const;
const HEIGHT = 168;

export interface PlotProps {
  readonly times: readonly number[];
  readonly series: readonly Series[];
  readonly range: Range;
  readonly scale: Scale;
  readonly text: (value: number) => string;
}

const dark = matchMedia("(prefers-color-scheme: dark)");

export function Plot({ times, series, range, scale, text }: PlotProps) {
  const place = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  const [isDark, setDark] = useState(dark.matches);
  useEffect(() => {
    const observer = new ResizeObserver(() => setWidth(place.current?.clientWidth ?? 0));
    observer.observe(place.current!);
    const onScheme = (): void => setDark(dark.matches);
    dark.addEventListener("change", onScheme);
    return () => {
      observer.disconnect();
      dark.removeEventListener("change", onScheme);
    };
  }, []);
  // It has no state of its own, so it is simply made again.
  useLayoutEffect(() => {
    if (width === 0) return;
    const options = optionsOf({ times, series, range, scale, text }, width, place.current!);
    const data = [times, ...series.map(({ values }) => values)] as uPlot.AlignedData;
    const plot = new uPlot(options, data, place.current!);
    return () => plot.destroy();
  }, [times, series, range.from, range.to, scale.ticks.join(), text, width, isDark]);
  return (
    <div class="chart-plot" ref={place} style={{ height: `${HEIGHT}px` }} aria-hidden="true" />
  );
}

/** A canvas knows neither variables nor `light-dark()`. */
function resolve(place: HTMLElement, variable: string): string {
  place.style.color = `var(${variable})`;
  return getComputedStyle(place).color;
}

function optionsOf(props: PlotProps, width: number, place: HTMLElement): uPlot.Options {
  const { series, range, scale, text } = props;
  const axis = {
    stroke: resolve(place, "--soft"),
    font: `11px ${getComputedStyle(place).fontFamily}`,
    ticks: { show: false },
    gap: 6,
  };
  const lines = series.map(({ colour, values }): uPlot.Series => {
    const stroke = resolve(place, colour);
    // A value between two gaps has no line.
    const alone = [...values.keys()].filter(
      (i) => (values[i - 1] ?? values[i + 1] ?? null) === null,
    );
    return {
      stroke,
      width: 1.5,
      ...(series.length === 1 && { fill: stroke.replace("rgb(", "rgba(").replace(")", ", 0.12)") }),
      points: {
        show: false,
        filter: () => (alone.length > 0 ? alone : null),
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
    scales: {
      x: { range: [range.from, range.to] },
      y: { range: [scale.ticks[0]!, scale.ticks.at(-1)!], distr: scale.isLogarithmic ? 3 : 1 },
    },
    series: [{}, ...lines],
    axes: [
      { ...axis, size: MARGINS.bottom, space: 64, grid: { show: false }, values: timeLabels },
      {
        ...axis,
        size: MARGINS.left,
        grid: { stroke: resolve(place, "--line"), width: 1 },
        splits: () => [...scale.ticks],
        filter: (_, splits) => splits,
        values: (_, splits) => splits.map((value) => (value === 0 ? "0" : text(value))),
      },
    ],
  };
}

const days = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });
const clock = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });

function timeLabels(plot: uPlot, splits: number[], _: number, __: number, stepSecs: number) {
  return splits.map((secs) => {
    // It would be cut off.
    if (plot.valToPos(secs, "x") > plot.width - MARGINS.left - 22) return "";
    const time = clock.format(secs * 1000);
    if (time === "00:00:00") return days.format(secs * 1000);
    return stepSecs < 60 ? time : time.slice(0, 5);
  });
}
