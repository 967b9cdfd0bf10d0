// Renders the page's Mermaid blocks. TypeDoc initially hides the body, so show it first: Mermaid cannot measure hidden
// text.
document.body.style.removeProperty("display");
for (const code of document.querySelectorAll("code.mermaid")) {
  const chart = Object.assign(document.createElement("div"), { className: "chart", textContent: code.textContent });
  code.parentElement.replaceWith(chart);
}
mermaid.initialize({ startOnLoad: false, theme: "neutral", sequence: { mirrorActors: false } });
mermaid.run({ querySelector: ".chart" });
