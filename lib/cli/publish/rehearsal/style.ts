/** Report stylesheet, colour-blind safe in light and dark modes. */
export const style = `
:root{color-scheme:light dark;--text:#1c2024;--soft:#60646c;--line:#dfe1e6;--back:#fff;
--halted:#c8400f;--completed:#0b68cb;--stalled:#7552c4;--unfinished:#80838d}
@media(prefers-color-scheme:dark){:root{--text:#eceef0;--soft:#a0a6ae;--line:#33383f;--back:#111418;
--halted:#ff8f61;--completed:#6cb6ff;--stalled:#b69cf0;--unfinished:#8b949e}}
.halted{--own:var(--halted)}.completed{--own:var(--completed)}
.stalled{--own:var(--stalled)}.unfinished{--own:var(--unfinished)}
body{margin:0;background:var(--back);color:var(--text);font:16px/1.5 system-ui,sans-serif}
main{max-width:46rem;margin:0 auto;padding:2.5rem 1.25rem}
h1{font-size:1.9rem;line-height:1.2;margin:0 0 .6rem;text-wrap:balance}
h1::first-letter,.note::first-letter{text-transform:uppercase}
h2{font-size:1.05rem;margin:2.5rem 0 1rem}
.facts,.note,footer{color:var(--soft)}
.facts{margin:0 0 2rem}.facts span{white-space:nowrap}
.facts span:not(:last-child)::after{content:" ·"}
.note,footer{font-size:.875rem}
.numbers{display:grid;grid-template-columns:repeat(auto-fit,minmax(10rem,1fr));gap:1rem 2rem;
list-style:none;margin:0;padding:0;color:var(--soft);line-height:1.35}
.numbers b{display:block;color:var(--text);font-size:1.9rem;line-height:1.2;font-weight:600}
figure{display:grid;grid-template-columns:3.5rem 1fr;margin:0;font-size:.8rem;color:var(--soft)}
figure svg{display:block;width:100%;height:15rem;overflow:visible}
.up,.across{position:relative}.across{grid-column:2;height:1.75rem}
.up span,.across span{position:absolute;white-space:nowrap}
.up span{right:.6rem;transform:translateY(50%)}
.across span{top:.4rem;transform:translateX(-50%)}
path{fill:none;stroke:none;vector-effect:non-scaling-stroke}
.grid,.stage{stroke:var(--line)}.stage{stroke-dasharray:2 3;stroke:var(--soft);opacity:.6}
.line{stroke:var(--own);stroke-width:2;stroke-linejoin:round}.line:not(.area+.line){opacity:.45}
.area{fill:var(--own);opacity:.15}.bar{fill:var(--completed)}
.key{margin-right:1rem;white-space:nowrap}
.key::before{content:"";display:inline-block;width:.7em;height:.7em;margin-right:.4em;
border-radius:50%;background:var(--own)}
.wide{overflow-x:auto}table{border-collapse:collapse;font-size:.875rem;width:100%}
th,td{text-align:left;padding:.4rem .9rem .4rem 0;border-bottom:1px solid var(--line);
font-variant-numeric:tabular-nums}
td{white-space:nowrap}th{color:var(--soft);font-weight:500;vertical-align:bottom}
footer{margin-top:3rem}pre{white-space:pre-wrap;overflow-wrap:anywhere;margin:0}
`
