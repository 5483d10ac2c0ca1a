/* Helios console, MIT licence; with Preact and htm. Built from console/src by `make client`. */
import{A as st,B as at,C as w,I as nt,J as U,K as rt,L as it,N as T,O as lt,P as S,Q as q,T as D,U as B,_ as ct,a as W,aa as K,b as n,c as v,d as Q,e as Z,f as M,h as k,i as J,j as o,k as x,l as m,m as O,n as X,o as Y,p as N,q as c,r as tt,s as et,t as ot,w as g,x as j,y as I}from"./chunk.js";function ut({title:t,about:e,action:s,autocomplete:r,send:l,fields:u,children:f}){let[h,L]=v(null),[d,y]=v(!1);return n`<${S} title=${t} about=${e}>
    <form class="panel narrow" onSubmit=${async i=>{i.preventDefault();let{username:$,password:H,code:St}=i.target.elements;y(!0);try{await l($.value,H.value,St?.value),et("overview")}catch(Ct){L(Ct),y(!1)}}}>
      ${u}
      <${T} name="username" label=${o.account.name} autocomplete="username" />
      <${T} name="password" label=${o.account.password} type="password" autocomplete=${r} />
      ${h&&n`<p class="problem" role="alert">${nt(h)}</p>`}
      <button type="submit" class="primary" disabled=${d}>${s}</button>
    </form>
    ${f}
  <//>`}var Et=n`<code>helios admin create NAME</code>`,$t=()=>n`<${ut} title=${o.titles.login} about=${o.account.about} action=${o.account.login}
  autocomplete="current-password" send=${(t,e)=>g.account.login(t,e)}><p class="about">${o.account.first} ${Et}</p><//>`,mt=({id:t})=>n`<${ut} title=${o.titles.setup} about=${o.account.setup} action=${o.account.create}
  autocomplete="new-password" fields=${!t&&n`<${T} name="code" label=${o.account.code} />`} send=${async(e,s,r)=>{await st("auth:setup",{code:t??r,username:e,password:s}),await g.account.login(e,s)}} />`;var pt=()=>n`<${S} title=${o.missing.title}><p><a href=${c("overview")}>${o.missing.back}</a></p><//>`;var[V,C]=[300,72];function dt({title:t,points:e,format:s}){let[r,l]=v(null),u=Math.max(...e.map(([,p])=>p),Number.MIN_VALUE),f=p=>e.length>1?p*V/(e.length-1):0,h=p=>C-2-p/u*(C-6),L=e.map(([,p],i)=>`${f(i).toFixed(1)},${h(p).toFixed(1)}`).join(" L"),d=e[r]??e.at(-1),y=p=>{let{left:i,width:$}=p.currentTarget.getBoundingClientRect();l(Math.round((p.clientX-i)/$*(e.length-1)))};return n`<figure class="chart">
    <figcaption>${t} <output>${d?s(d[1]):o.soon}</output></figcaption>
    <svg viewBox=${`0 0 ${V} ${C}`} preserveAspectRatio="none" role="img" aria-label=${`${t}: ${d?s(d[1]):o.soon}`} onPointerMove=${y} onPointerLeave=${()=>l(null)}>
      ${e.length>1&&n`<path class="area" d=${`M0,${C} L${L} L${V},${C} Z`} /><path class="line" d=${`M${L}`} />`}
      ${e[r]&&n`<path class="mark" d=${`M${f(r)},0 V${C}`} />`}
    </svg>
    <p class="axis"><span>${e.length>1?N(e[0][0]):""}</span><span>${e[r]?N(d[0]):o.most(s(e.length?u:0))}</span></p>
  </figure>`}var a=o.overview,b=({title:t,value:e,about:s,href:r,bad:l})=>n`<a class=${`tile ${l?"bad":""}`} href=${r}>
  <span class="name">${t}</span><strong>${e}</strong><span class="about">${s}</span></a>`;function At({of:{writable:t,problem:e},failed:s,scarce:r}){let l=j.value!=="connected",u=[s&&a.failedJobs(s),r&&a.littleDisk].filter(Boolean);return n`<p class=${`verdict ${l||!t?"bad":u.length?"warn":"good"}`} role="status">${l?a.away:t?u.length?a.look(u.join(", ")):a.well:a.readOnly(e)}</p>`}function Pt({of:t}){let e=w("jobs:stats",void 0,{every:5e3}).data?.counts,s=w("cluster:status",void 0,{every:5e3}).data,l=w("backups:list",void 0,{every:6e4}).data?.backups[0]?.createdAt??t.lastBackup,u=t.diskFree<2**30;return n`<${At} of=${t} failed=${e?e.dlq+e.failed:0} scarce=${u} /><div class="tiles">
    <${b} title=${a.connections} value=${m(t.connections)} about=${a.waiting(t.disconnectedSessions)} href=${c("sessions")} />
    <${b} title=${a.inFlight} value=${m(t.inFlight)} about=${a.slow(t.slowConsumers,x(t.waitingBytes))} href=${c("sessions")} bad=${t.waitingBytes>2**24} />
    ${e&&n`<${b} title=${a.jobs} value=${m(e.ready+e.delayed)} about=${a.failed(e.inProgress,e.dlq+e.failed)} href=${c("jobs",null,e.dlq?{status:"DLQ"}:e.failed?{status:"FAILED"}:{})} bad=${e.dlq+e.failed>0} />`}
    <${b} title=${a.keys} value=${m(t.keys)} about=${a.size(x(t.storeBytes),t.revision)} href=${c("keys")} />
    <${b} title=${a.disk} value=${x(t.diskFree)} about=${a.flush(O(t.flushP99))} href=${c("config",null,{search:"store."})} bad=${u} />
    <${b} title=${a.snapshot} value=${n`<${B} at=${t.lastSnapshot} />`} about=${a.snapshotAbout} href=${c("config",null,{search:"store.snapshot"})} />
    <${b} title=${a.memory} value=${x(t.memory)} about=${a.uptime(O(t.uptime*1e3),t.version)} href=${c("config")} />
    <${b} title=${a.backup} value=${l?n`<${B} at=${l} />`:a.noBackup} about=${l?"":a.backups} href=${c("backups")} />
    ${s&&n`<${b} title=${a.cluster} value=${s.leader?.name??"\u2013"} about=${s.majority?a.majority:a.noMajority} href=${c("cluster")} bad=${!s.majority} />`}
  </div>`}var Lt=[["requests",a.requests,m],["responseP99",a.p99,O],["connections",a.connections,m],["messagesIn",a.messagesIn,m],["messagesOut",a.messagesOut,m],["publications",a.publications,m],["deliveries",a.deliveries,m],["commits",a.commits,m],["errors",a.errors,m],["memory",a.memory,x]];function jt({period:t}){let e=w("metrics:history",{period:t},{every:5e3});return n`<${q} title=${a.activity} actions=${n`<${ct} label=${a.period} value=${t} change=${s=>ot({period:s})} options=${a.periods} />`}>
    <${D} of=${e}>${({samples:s})=>n`<div class="charts">
      ${Lt.map(([r,l,u])=>n`<${dt} key=${r} title=${l} format=${u} points=${s.map(f=>[f.at,f[r]])} />`)}
    </div>`}<//>
  <//>`}function Mt({of:t}){let e=Object.entries(t).filter(([,s])=>s).sort(([,s],[,r])=>r-s);return n`<${q} title=${a.errorCodes}>
    <${K} label=${a.errorCodes} rows=${e.slice(0,8)} empty=${a.noErrors} columns=${[[a.code,([s])=>n`<code>${s}</code>`],[a.count,([,s])=>m(s),"number"]]} />
  <//>`}function Ot(){let t=w("audit:list",{limit:8},{every:1e4});return n`<${q} title=${a.latest} actions=${n`<a href=${c("audit")}>${a.all}</a>`}>
    <${D} of=${t}>${({records:e})=>n`<${K} label=${a.latest} rows=${e} columns=${[[a.what,s=>n`<code>${s.action}</code> ${s.target}`],[a.who,({caller:s})=>s.name??s.face],[a.when,({at:s})=>n`<${B} at=${s} />`]]} />`}<//>
  <//>`}function ft({query:t}){let e=w("system:status",void 0,{every:5e3});return n`<${S} title=${o.titles.overview}>
    <${D} of=${e}>${s=>n`
      <${Pt} of=${s} />
      <${jt} period=${t.period??"5m"} />
      <div class="columns"><${Mt} of=${s.errors} /><${Ot} /></div>
    `}<//>
  <//>`}var z={login:$t,missing:pt,overview:ft,setup:mt},E=k(z),ht=()=>E.value===z,vt=({VIEWS:t})=>E.value={...z,...t},bt=()=>setTimeout(()=>import(new URL(`later.js?${Date.now()}`,import.meta.url).href).then(vt,bt),1e3),It=null,_=()=>void(It??=import("./later.js").then(vt,bt)),Tt=5e3;setTimeout(_,Tt);["pointermove","pointerdown","keydown"].forEach(t=>addEventListener(t,_,{once:!0,passive:!0}));var R=[["server",["overview","logs","config","cluster","proxy","backups","plugins"]],["clients",["sessions","topics","methods","frames"]],["data",["keys","universes","jobs","research"]],["access",["accounts","audit","limits"]]];var qt=12,A=k(!1),gt=()=>A.value=!0;addEventListener("keydown",t=>{(t.ctrlKey||t.metaKey)&&t.key==="k"&&(t.preventDefault(),A.value=!A.value)});function Dt(t,e){let[s,r]=[t.toLowerCase(),e.toLowerCase()],[l,u]=[-1,0];for(let f of s){let h=r.indexOf(f,l+1);if(h<0)return 1/0;u+=h-l-1,l=h}return r.includes(s)?r.indexOf(s):u+10}var Bt=R.flatMap(([,t])=>t).map(t=>({title:o.titles[t],kind:o.palette.view,href:c(t)})),_t=t=>t?[{title:o.palette.key(t),kind:"",href:c("keys",null,{key:t})},{title:o.palette.user(t),kind:"",href:c("sessions",null,{user:t})},{title:o.palette.job(t),kind:"",href:c("jobs",t)}]:[];function yt(){let t=M(null),[e,s]=v(""),[r,l]=v(0),[u,f]=v([]),h=A.value;Z(()=>{if(!h)return t.current?.close();s(""),l(0),t.current.showModal(),!u.length&&at("system:methods").then(i=>f(i.methods.map(({name:$})=>({title:$,kind:o.palette.method,href:c("methods",$)}))),()=>{})},[h]);let d=[...[...Bt,...u].map(i=>[Dt(e,i.title),i]).filter(([i])=>i<1/0).sort(([i],[$])=>i-$).slice(0,qt-3).map(([,i])=>i),..._t(e)],y=i=>{A.value=!1,i&&(location.hash=i.href)},p=i=>{let $={ArrowDown:1,ArrowUp:-1}[i.key];$?(i.preventDefault(),l(H=>(H+$+d.length)%d.length)):i.key==="Enter"&&(i.preventDefault(),y(d[r]))};return n`<dialog class="palette" ref=${t} aria-label=${o.search} onClose=${()=>A.value=!1}>
    <input type="search" role="combobox" aria-expanded="true" aria-controls="palette-found" aria-activedescendant=${`palette-${r}`} aria-label=${o.search}
      placeholder=${o.palette.about} value=${e} onInput=${i=>{s(i.target.value),l(0)}} onKeyDown=${p} />
    <ul id="palette-found" role="listbox" aria-label=${o.palette.found}>
      ${d.map((i,$)=>n`<li id=${`palette-${$}`} role="option" aria-selected=${$===r} onClick=${()=>y(i)}>${i.title}<span>${i.kind}</span></li>`)}
    </ul>
  </dialog>`}var F=["system","light","dark"],G="helios:console:theme",P=k(F.includes(localStorage.getItem(G))?localStorage.getItem(G):"system"),wt=()=>P.value=F[(F.indexOf(P.value)+1)%F.length];J(()=>{localStorage.setItem(G,P.value),document.documentElement.dataset.theme=P.value});var Rt=({current:t})=>n`<nav class="views" aria-label=${o.views}>
  <a class="brand" href=${c("overview")}><img src="console/helios.svg" alt="" width="24" height="24" /> Helios</a>
  ${R.map(([e,s])=>n`<div key=${e}>
    <h2>${o.groups[e]}</h2>
    <ul>${s.map(r=>n`<li key=${r}><a href=${c(r)} aria-current=${r===t?"page":null}>${o.titles[r]}</a></li>`)}</ul>
  </div>`)}
</nav>`,Ft=()=>I.value?n`<details class="account"><summary>${I.value.username}</summary><div>
      <p class="about">${I.value.roles.join(", ")}</p>
      <a href=${c("me")}>${o.account.mine}</a>
      <button type="button" onClick=${()=>U(()=>g.account.logout(),o.account.out)}>${o.account.logout}</button>
      <button type="button" onClick=${()=>U(async()=>await it(o.account.logoutAll,o.account.outAllText,o.account.logoutAll)&&g.account.logoutAll(),o.account.outAll)}>${o.account.logoutAll}</button>
    </div></details>`:n`<a class="button" href=${c("login")}>${o.account.login}</a>`,Ht=()=>n`<p class="about loading" role="status">${o.loading}</p>`;function kt(){let{view:t,id:e,query:s}=tt.value,r=E.value[t]??(ht()?Ht:E.value.missing),l=M(null);return Q(()=>{E.value[t]||_(),document.title=`${o.titles[t]??t} \xB7 Helios`,(document.activeElement===document.body||document.activeElement?.closest(".views"))&&l.current?.querySelector("h1")?.focus()},[t,e,r]),n`
    <a class="skip" href="#main" onClick=${u=>{u.preventDefault(),l.current.querySelector("h1")?.focus()}}>${o.skip}</a>
    <${Rt} current=${t} />
    <div class="content">
      <header class="bar">
        <button type="button" class="search" onClick=${gt}>${o.search} <kbd>Ctrl K</kbd></button>
        <span class="state" role="status" data-state=${j.value}>${o.connection[j.value]}</span>
        <button type="button" class="quiet" onClick=${wt} title=${o.theme.about}>${o.theme[P.value]}</button>
        <button type="button" class="quiet" onClick=${Y} title=${o.zone.about}>${o.zone[X.value]}</button>
        <${Ft} />
      </header>
      <main id="main" ref=${l}><${r} key=${t} id=${e} query=${s} /></main>
    </div>
    <${yt} /><${lt} /><${rt} />`}var xt=document.getElementById("app");xt.replaceChildren();W(n`<${kt} />`,xt);g.connect().catch(()=>{});
