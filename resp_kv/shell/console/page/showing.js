// How text and figures enter the page. Texts of others are never markup.

import { patch } from "./patching.js";

const SVG = "http://www.w3.org/2000/svg";

export const at = (id) => document.getElementById(id);

// Control characters and those that reverse the text around them are shown as escapes. So are bytes that are
// not UTF-8, which arrive as single surrogates.
const UNPRINTABLE = /(?![\t\n])[\p{Cc}\p{Cs}\p{Bidi_Control}]/gu;

export function printable(text) {
  return `${text}`.replace(UNPRINTABLE, (letter) => {
    const code = letter.charCodeAt(0), digits = code.toString(16).padStart(4, "0");
    return code < 0x100 || (code >= 0xdc80 && code <= 0xdcff) ? `\\x${digits.slice(2)}` : `\\u${digits}`;
  });
}

// All text enters the page here.
function textOf(text) {
  const node = new Text();
  node.textContent = printable(text);
  return node;
}

export function write(element, text, options) {
  patch(element, text === "" ? [] : [textOf(text)], options);
}

export function made(name, text, kind) {
  const element = document.createElement(name);
  if (text !== undefined) write(element, text);
  if (kind) element.className = kind;
  return element;
}

export function drawn(name, fields) {
  const element = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(fields)) element.setAttribute(key, value);
  return element;
}

function cellOf(content) {
  const cell = made("td");
  cell.append(content instanceof Element ? content : textOf(content));
  if (/^[\d.,]+( [a-z%]+)?$/i.test(cell.textContent)) cell.className = "number";
  cell.style.setProperty("--letters", Math.max(...cell.textContent.split("\n").map((line) => line.length)));
  return cell;
}

// A cell is a text or an element.
export function fill(table, columns, rows, nothing) {
  const head = made("tr");
  head.append(...columns.map((column) => made("th", column)));
  const body = rows.map((row) => {
    const line = made("tr");
    line.append(...row.map((cell) => cellOf(cell ?? "-")));
    return line;
  });
  table.style.setProperty("--columns", columns.length);
  patch(table, rows.length ? [head, ...body] : [made("caption", nothing)]);
}

export function size(count) {
  for (const unit of ["bytes", "KB", "MB", "GB"]) {
    if (count < 1000) return `${Math.round(count)} ${unit}`;
    count /= 1000;
  }
  return `${count.toFixed(1)} TB`;
}

export function age(seconds) {
  for (const [unit, length] of [["d", 86400], ["h", 3600], ["min", 60]]) {
    if (seconds >= length) return `${Math.floor(seconds / length)} ${unit}`;
  }
  return `${Math.max(0, Math.round(seconds))} s`;
}

// The time of day, with the date unless that is today.
export const moment = (date) =>
  date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();

export const whole = (value) => Math.round(value).toLocaleString("en");

export const counted = (count, noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

export const figure = (value) => value.toLocaleString("en", { maximumSignificantDigits: 3 });
export const timeUnit = (usec) => usec >= 1e6 ? ["s", 1e6] : usec >= 1e3 ? ["ms", 1e3] : ["µs", 1];

export function duration(usec) {
  if (usec === null || usec === undefined) return "-";
  const [unit, length] = timeUnit(usec);
  return `${figure(usec / length)} ${unit}`;
}
