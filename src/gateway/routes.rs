//! The HTTP routes and their middleware.

use actix_service::ServiceFactory;
use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::from_fn;
use actix_web::web::{self, Data, ServiceConfig};
use actix_web::{App, Error, HttpRequest, Route, guard};

use super::problems::{method_not_allowed, not_found};
use super::state::GatewayState;
use super::{
    compress, demo_api, graphql, health, http_connections, observe, pages, public, read_port, rest,
    same_origin, socket_io,
};

/// The routes and the middleware of one worker.
pub(super) fn app(
    gateway: &GatewayState,
) -> App<
    impl ServiceFactory<
        ServiceRequest,
        Config = (),
        Response = ServiceResponse<impl MessageBody + use<>>,
        Error = Error,
        InitError = (),
    > + use<>,
> {
    App::new()
        .app_data(Data::new(gateway.clone()))
        .default_service(web::to(async |request: HttpRequest| not_found(&request)))
        .configure(|config| match &gateway.read_barrier {
            Some(_) => read_port::routes(config),
            None => routes(config, gateway),
        })
        .wrap(from_fn(compress::compress))
        .wrap(from_fn(same_origin::check))
        .wrap(from_fn(http_connections::shed_load))
        .wrap(from_fn(observe::observe))
}

pub(super) fn routes(config: &mut ServiceConfig, gateway: &GatewayState) {
    let at = |path: &str, route: Route| {
        let reading = guard::Any(guard::Get()).or(guard::Head());
        web::resource(path.to_owned())
            .route(route.guard(reading))
            .default_service(web::to(method_not_allowed))
    };
    for path in ["/health", "/livez"] {
        config.service(at(path, web::to(health::health)));
    }
    for path in ["/ready", "/readyz"] {
        config.service(at(path, web::to(health::ready)));
    }
    for path in pages::bundles() {
        config.service(at(&path, web::to(pages::client)));
    }
    config.service(web::resource("/ws").to(socket_io::poll_socket));
    socket_io::routes(config, gateway);
    graphql::routes(config, gateway);
    // Registered before `/api`, which is a prefix of its paths.
    rest::routes(config, gateway);
    if gateway.universes_max.is_some() {
        config.configure(demo_api::routes);
    }
    if gateway.metrics {
        config.service(at("/metrics", web::to(health::metrics)));
    }
    if gateway.console {
        config
            .service(at("/console", web::to(pages::console)))
            .service(at("/console/{name:.*}", web::to(pages::console_file)));
    }
    let public = gateway.options.get().serves_files();
    if gateway.console && gateway.options.get().playground {
        let views = [("/", "overview"), ("/live", "topics"), ("/universes", "universes"), ("/jobs", "jobs")];
        for (path, view) in views.into_iter().filter(|(path, _)| *path != "/" || !public) {
            config.service(at(path, web::to(move || pages::to_console(view))));
        }
    }
    if public {
        config.service(public::files(&gateway.options.get().public_dir, &gateway.private_paths));
    }
}
