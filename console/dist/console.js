/* Helios console, MIT licence; with Preact and htm. Built from console/src by `make client`. */
import{$ as _,A as g,B as M,C as I,E as at,H as nt,I as k,O as rt,P as K,Q as it,R as lt,T,U as ct,V as C,W as D,_ as B,a as Q,b as n,c as v,d as Z,e as J,f as O,fa as ut,h as x,ha as V,i as X,j as o,k as S,l as $,m as q,n as Y,o as tt,p as U,r as c,s as et,t as ot,u as st}from"./chunk.js";function $t({title:t,about:e,action:s,autocomplete:r,send:l,fields:u,children:f}){let[h,j]=v(null),[p,w]=v(!1);return n`<${C} title=${t} about=${e}>
    <form class="panel narrow" onSubmit=${async y=>{y.preventDefault();let{username:i,password:d,code:N}=y.target.elements;w(!0);try{await l(i.value,d.value,N?.value),ot("overview")}catch(Ct){j(Ct),w(!1)}}}>
      ${u}
      <${T} name="username" label=${o.account.name} autocomplete="username" />
      <${T} name="password" label=${o.account.password} type="password" autocomplete=${r} />
      ${h&&n`<p class="problem" role="alert">${rt(h)}</p>`}
      <button type="submit" class="primary" disabled=${p}>${s}</button>
    </form>
    ${f}
  <//>`}var Et=n`<code>helios admin create NAME</code>`,mt=()=>n`<${$t} title=${o.titles.login} about=${o.account.about} action=${o.account.login}
  autocomplete="current-password" send=${(t,e)=>g.account.login(t,e)}><p class="about">${o.account.first} ${Et}</p><//>`,pt=({id:t})=>n`<${$t} title=${o.titles.setup} about=${o.account.setup} action=${o.account.create}
  autocomplete="new-password" fields=${!t&&n`<${T} name="code" label=${o.account.code} />`} send=${async(e,s,r)=>{await g.request("auth:setup",{code:t??r,username:e,password:s}),await g.account.login(e,s)}} />`;var dt=()=>n`<${C} title=${o.missing.title}><p><a href=${c("overview")}>${o.missing.back}</a></p><//>`;var[z,E]=[300,72];function ft({title:t,points:e,format:s}){let[r,l]=v(null),u=Math.max(...e.map(([,m])=>m),Number.MIN_VALUE),f=m=>e.length>1?m*z/(e.length-1):0,h=m=>E-2-m/u*(E-6),j=e.map(([,m],y)=>`${f(y).toFixed(1)},${h(m).toFixed(1)}`).join(" L"),p=e[r]??e.at(-1),w=m=>{let{left:y,width:i}=m.currentTarget.getBoundingClientRect();l(Math.round((m.clientX-y)/i*(e.length-1)))};return n`<figure class="chart">
    <figcaption>${t} <output>${p?s(p[1]):o.soon}</output></figcaption>
    <svg viewBox=${`0 0 ${z} ${E}`} preserveAspectRatio="none" role="img" aria-label=${`${t}: ${p?s(p[1]):o.soon}`} onPointerMove=${w} onPointerLeave=${()=>l(null)}>
      ${e.length>1&&n`<path class="area" d=${`M0,${E} L${j} L${z},${E} Z`} /><path class="line" d=${`M${j}`} />`}
      ${e[r]&&n`<path class="mark" d=${`M${f(r)},0 V${E}`} />`}
    </svg>
    <p class="axis"><span>${e.length>1?U(e[0][0]):""}</span><span>${e[r]?U(p[0]):o.most(s(e.length?u:0))}</span></p>
  </figure>`}var a=o.overview,b=({title:t,value:e,about:s,href:r,bad:l})=>n`<a class=${`tile ${l?"bad":""}`} href=${r}>
  <span class="name">${t}</span><strong>${e}</strong><span class="about">${s}</span></a>`;function At({of:{writable:t,problem:e},failed:s,scarce:r}){let l=M.value!=="connected",u=[s&&a.failedJobs(s),r&&a.littleDisk].filter(Boolean);return n`<p class=${`verdict ${l||!t?"bad":u.length?"warn":"good"}`} role="status">${l?a.away:t?u.length?a.look(u.join(", ")):a.well:a.readOnly(e)}</p>`}function Pt({of:t}){let e=k("jobs:stats",void 0,{every:5e3}).data?.counts,s=k("cluster:status",void 0,{every:5e3}).data,l=k("backups:list",void 0,{every:6e4}).data?.backups[0]?.createdAt??t.lastBackup,u=t.diskFree<2**30;return n`<${At} of=${t} failed=${e?e.dlq+e.failed:0} scarce=${u} /><div class="tiles">
    <${b} title=${a.connections} value=${$(t.connections)} about=${a.waiting(t.disconnectedSessions)} href=${c("sessions")} />
    <${b} title=${a.inFlight} value=${$(t.inFlight)} about=${a.slow(t.slowConsumers,S(t.waitingBytes))} href=${c("sessions")} bad=${t.waitingBytes>2**24} />
    ${e&&n`<${b} title=${a.jobs} value=${$(e.ready+e.delayed)} about=${a.failed(e.inProgress,e.dlq+e.failed)} href=${c("jobs",null,e.dlq?{status:"DLQ"}:e.failed?{status:"FAILED"}:{})} bad=${e.dlq+e.failed>0} />`}
    <${b} title=${a.keys} value=${$(t.keys)} about=${a.size(S(t.storeBytes),t.revision)} href=${c("keys")} />
    <${b} title=${a.disk} value=${S(t.diskFree)} about=${a.flush(q(t.flushP99))} href=${c("config",null,{search:"store."})} bad=${u} />
    <${b} title=${a.snapshot} value=${n`<${_} at=${t.lastSnapshot} />`} about=${a.snapshotAbout} href=${c("config",null,{search:"store.snapshot"})} />
    <${b} title=${a.memory} value=${S(t.memory)} about=${a.uptime(q(t.uptime*1e3),t.version)} href=${c("config")} />
    <${b} title=${a.backup} value=${l?n`<${_} at=${l} />`:a.noBackup} about=${l?"":a.backups} href=${c("backups")} />
    ${s&&n`<${b} title=${a.cluster} value=${s.leader?.name??"\u2013"} about=${s.majority?a.majority:a.noMajority} href=${c("cluster")} bad=${!s.majority} />`}
  </div>`}var Lt=[["requests",a.requests,$],["responseP99",a.p99,q],["connections",a.connections,$],["messagesIn",a.messagesIn,$],["messagesOut",a.messagesOut,$],["publications",a.publications,$],["deliveries",a.deliveries,$],["commits",a.commits,$],["errors",a.errors,$],["memory",a.memory,S]];function jt({period:t}){let e=k("metrics:history",{period:t},{every:5e3});return n`<${D} title=${a.activity} actions=${n`<${ut} label=${a.period} value=${t} change=${s=>st({period:s})} options=${a.periods} />`}>
    <${B} of=${e}>${({samples:s})=>n`<div class="charts">
      ${Lt.map(([r,l,u])=>n`<${ft} key=${r} title=${l} format=${u} points=${s.map(f=>[f.at,f[r]])} />`)}
    </div>`}<//>
  <//>`}function Mt({of:t}){let e=Object.entries(t).filter(([,s])=>s).sort(([,s],[,r])=>r-s);return n`<${D} title=${a.errorCodes}>
    <${V} label=${a.errorCodes} rows=${e.slice(0,8)} empty=${a.noErrors} columns=${[[a.code,([s])=>n`<code>${s}</code>`],[a.count,([,s])=>$(s),"number"]]} />
  <//>`}function Ot(){let t=k("audit:list",{limit:8},{every:1e4});return n`<${D} title=${a.latest} actions=${n`<a href=${c("audit")}>${a.all}</a>`}>
    <${B} of=${t}>${({records:e})=>n`<${V} label=${a.latest} rows=${e} columns=${[[a.what,s=>n`<code>${s.action}</code> ${s.target}`],[a.who,({caller:s})=>s.name??s.face],[a.when,({at:s})=>n`<${_} at=${s} />`]]} />`}<//>
  <//>`}function ht({query:t}){let e=k("system:status",void 0,{every:5e3});return n`<${C} title=${o.titles.overview}>
    <${B} of=${e}>${s=>n`
      <${Pt} of=${s} />
      <${jt} period=${t.period??"5m"} />
      <div class="columns"><${Mt} of=${s.errors} /><${Ot} /></div>
    `}<//>
  <//>`}var G={login:mt,missing:dt,overview:ht,setup:pt},A=x(G),vt=()=>A.value===G,gt=({VIEWS:t})=>A.value={...G,...t},bt=()=>setTimeout(()=>import(new URL(`later.js?${Date.now()}`,import.meta.url).href).then(gt,bt),1e3),qt=null,R=()=>void(qt??=import("./later.js").then(gt,bt)),It=5e3;setTimeout(R,It);["pointermove","pointerdown","keydown"].forEach(t=>addEventListener(t,R,{once:!0,passive:!0}));var F=[["server",["overview","logs","config","cluster","proxy","backups","plugins"]],["clients",["sessions","topics","methods","frames"]],["data",["keys","universes","jobs","research"]],["access",["accounts","audit","limits"]]];var Tt=12,P=x(!1),yt=()=>P.value=!0;addEventListener("keydown",t=>{(t.ctrlKey||t.metaKey)&&t.key==="k"&&(t.preventDefault(),P.value=!P.value)});function Dt(t,e){let[s,r]=[t.toLowerCase(),e.toLowerCase()],[l,u]=[-1,0];for(let f of s){let h=r.indexOf(f,l+1);if(h<0)return 1/0;u+=h-l-1,l=h}return r.includes(s)?r.indexOf(s):u+10}var Bt=F.flatMap(([,t])=>t).map(t=>({title:o.titles[t],kind:o.palette.view,href:c(t)})),_t=t=>t?[{title:o.palette.key(t),kind:"",href:c("keys",null,{key:t})},{title:o.palette.user(t),kind:"",href:c("sessions",null,{user:t})},{title:o.palette.job(t),kind:"",href:c("jobs",t)}]:[];function wt(){let t=O(null),[e,s]=v(""),[r,l]=v(0),[u,f]=v([]),h=P.value;J(()=>{if(!h)return t.current?.close();s(""),l(0),t.current.showModal(),!u.length&&nt("system:methods").then(i=>f(i.methods.map(({name:d})=>({title:d,kind:o.palette.method,href:c("methods",d)}))),()=>{})},[h]);let p=[...[...Bt,...u].map(i=>[Dt(e,i.title),i]).filter(([i])=>i<1/0).sort(([i],[d])=>i-d).slice(0,Tt-3).map(([,i])=>i),..._t(e)],w=i=>{P.value=!1,i&&(location.hash=i.href)},m=i=>{let d={ArrowDown:1,ArrowUp:-1}[i.key];d?(i.preventDefault(),l(N=>(N+d+p.length)%p.length)):i.key==="Enter"&&(i.preventDefault(),w(p[r]))},y=()=>P.value=t.current.open;return n`<dialog class="palette" ref=${t} aria-label=${o.search} onClose=${y}>
    <input type="search" role="combobox" aria-expanded="true" aria-controls="palette-found" aria-activedescendant=${`palette-${r}`} aria-label=${o.search}
      placeholder=${o.palette.about} value=${e} onInput=${i=>{s(i.target.value),l(0)}} onKeyDown=${m} />
    <ul id="palette-found" role="listbox" aria-label=${o.palette.found}>
      ${p.map((i,d)=>n`<li id=${`palette-${d}`} role="option" aria-selected=${d===r} onClick=${()=>w(i)}>${i.title}<span>${i.kind}</span></li>`)}
    </ul>
  </dialog>`}var H=["system","light","dark"],W="helios:console:theme",L=x(H.includes(localStorage.getItem(W))?localStorage.getItem(W):"system"),kt=()=>L.value=H[(H.indexOf(L.value)+1)%H.length];X(()=>{localStorage.setItem(W,L.value),document.documentElement.dataset.theme=L.value});var Rt=({current:t})=>n`<nav class="views" aria-label=${o.views}>
  <a class="brand" href=${c("overview")}><img src="console/helios.svg" alt="" width="24" height="24" /> Helios</a>
  ${F.map(([e,s])=>n`<div key=${e}>
    <h2>${o.groups[e]}</h2>
    <ul>${s.map(r=>n`<li key=${r}><a href=${c(r)} aria-current=${r===t?"page":null}>${o.titles[r]}</a></li>`)}</ul>
  </div>`)}
</nav>`,Ft=()=>I.value?n`<details class="account"><summary>${I.value.username}</summary><div>
      <p class="about">${I.value.roles.join(", ")}</p>
      <a href=${c("me")}>${o.account.mine}</a>
      <button type="button" onClick=${()=>K(()=>g.account.logout(),o.account.out)}>${o.account.logout}</button>
      <button type="button" onClick=${()=>K(async()=>await lt(o.account.logoutAll,o.account.outAllText,o.account.logoutAll)&&g.account.logoutAll(),o.account.outAll)}>${o.account.logoutAll}</button>
    </div></details>`:n`<a class="button" href=${c("login")}>${o.account.login}</a>`,Ht=()=>n`<p class="about loading" role="status">${o.loading}</p>`;function xt(){let{view:t,id:e,query:s}=et.value,r=A.value[t]??(vt()?Ht:A.value.missing),l=O(null);return Z(()=>{A.value[t]||R(),document.title=`${o.titles[t]??t} \xB7 Helios`,(document.activeElement===document.body||document.activeElement?.closest(".views"))&&l.current?.querySelector("h1")?.focus()},[t,e,r]),n`
    <a class="skip" href="#main" onClick=${u=>{u.preventDefault(),l.current.querySelector("h1")?.focus()}}>${o.skip}</a>
    <${Rt} current=${t} />
    <div class="content">
      <header class="bar">
        <button type="button" class="search" onClick=${yt}>${o.search} <kbd>Ctrl K</kbd></button>
        <span class="state" role="status" data-state=${M.value}>${o.connection[M.value]}</span>
        <button type="button" class="quiet" onClick=${kt} title=${o.theme.about}>${o.theme[L.value]}</button>
        <button type="button" class="quiet" onClick=${tt} title=${o.zone.about}>${o.zone[Y.value]}</button>
        <${Ft} />
      </header>
      <main id="main" ref=${l}><${r} key=${`${t} ${at.value}`} id=${e} query=${s} /></main>
    </div>
    <${wt} /><${ct} /><${it} />`}var St=document.getElementById("app");St.replaceChildren();Q(n`<${xt} />`,St);g.connect().catch(()=>{});
