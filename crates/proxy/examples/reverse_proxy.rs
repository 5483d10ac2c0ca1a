//! A reverse proxy of one's own:
//! `cargo run -p helios-proxy --example reverse_proxy 127.0.0.1:8081 127.0.0.1:3000`.

use std::error::Error;

use helios_proxy::{AccessLog, Proxy, ProxyConfig, ProxyOptions, ProxySockets};

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let listen = arguments.next().ok_or("the address to listen on is missing")?;
    let options = ProxyOptions { listen, workers: 1, access_log: AccessLog::Off, ..ProxyOptions::default() };
    let proxy = Proxy::start(ProxySockets::bind(&options)?, &options, &prometheus::Registry::new())?;
    let backends: Vec<String> = arguments.collect();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        proxy.apply(ProxyConfig::to(&backends)).await?;
        println!("http://{} leads to {}", proxy.addresses()[0], backends.join(", "));
        std::future::pending::<()>().await;
        Ok(())
    })
}
